#include "libkv/machine/apply/apply_kv.h"

#include "libkv/mvcc/read/read_fault.h"
#include "libraft/base/check.h"

namespace kv {

std::expected<PutResult, ReadFault> put_step(Store& store, PutOp&& op, ResultReader& results) {
  results.begin_step();
  PutResult result;
  if (op.prev_kv) {
    auto found = results.read({.key = op.key, .range_end = {}});
    if (!found) return std::unexpected(std::move(found.error()));
    if (!found->kvs.empty()) result.previous = std::move(found->kvs.front());
  }
  if (op.ignore_value || op.ignore_lease) {
    auto before = store.get(op.key);
    if (!before) return storage_error(std::move(before.error()));
    RAFT_CHECK(before->has_value());
    if (op.ignore_lease) op.lease = (*before)->lease;
    if (op.ignore_value) op.value = std::move((*before)->value);
  }
  store.put(op.key, std::move(op.value), op.lease);
  return result;
}

std::expected<DeleteRangeResult, ReadFault> delete_range_step(Store& store, const DeleteRangeOp& op,
                                                              ResultReader& results) {
  results.begin_step();
  DeleteRangeResult result;
  if (op.prev_kv) {
    auto found = results.read({.key = op.key, .range_end = op.range_end});
    if (!found) return std::unexpected(std::move(found.error()));
    result.previous = std::move(found->kvs);
  }
  result.deleted = store.delete_range(op.key, op.range_end);
  return result;
}

std::expected<PutResult, ReadFault> apply_put(Store& store, const LeaseTable& leases, PutOp&& op,
                                              ResultReader& results) {
  if (!leases.can_attach(op.lease)) return refuse(KvError::kLeaseNotFound);
  if ((op.ignore_value || op.ignore_lease) && !store.exists(op.key)) return refuse(KvError::kKeyNotFound);
  store.begin_request();
  auto result = put_step(store, std::move(op), results);
  store.end_request();
  return result;
}

std::expected<DeleteRangeResult, ReadFault> apply_delete_range(Store& store, const DeleteRangeOp& op,
                                                               ResultReader& results) {
  store.begin_request();
  auto result = delete_range_step(store, op, results);
  store.end_request();
  return result;
}

}  // namespace kv
