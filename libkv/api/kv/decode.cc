#include "libkv/api/kv/decode.h"

#include <algorithm>
#include <boost/icl/interval_set.hpp>
#include <set>
#include <string_view>
#include <utility>

namespace kv::api {
namespace {

using Ops = google::protobuf::RepeatedPtrField<etcdserverpb::RequestOp>;
using etcdserverpb::RequestOp;
/// Merges ranges, so that adding n of them costs O(n log n), even if a client sends many overlapping ones.
using KeySpans = boost::icl::interval_set<std::string_view>;
using KeySpan = KeySpans::interval_type;

std::optional<ApiError> validate_ops(const etcdserverpb::TxnRequest& txn, std::size_t ops_max);

std::optional<ApiError> validate_op(const RequestOp& op, std::size_t nested_ops_max) {
  switch (op.request_case()) {
    case RequestOp::kRequestRange:
      return validate(op.request_range());
    case RequestOp::kRequestPut:
      return validate(op.request_put());
    case RequestOp::kRequestDeleteRange:
      return validate(op.request_delete_range());
    case RequestOp::kRequestTxn:
      return validate_ops(op.request_txn(), nested_ops_max);
    case RequestOp::REQUEST_NOT_SET:
      break;
  }
  return errors::kKeyNotFound;
}

std::optional<ApiError> validate_ops(const etcdserverpb::TxnRequest& txn, std::size_t ops_max) {
  const auto most =
      static_cast<std::size_t>(std::max({txn.compare_size(), txn.success_size(), txn.failure_size()}));
  if (most > ops_max) return errors::kTooManyOps;
  for (const auto& compare : txn.compare()) {
    if (compare.key().empty()) return errors::kEmptyKey;
  }
  for (const Ops* branch : {&txn.success(), &txn.failure()}) {
    for (const RequestOp& op : *branch) {
      if (const auto error = validate_op(op, ops_max - most)) return error;
    }
  }
  return std::nullopt;
}

/// The keys that a list of operations writes. The keys are not copied from the request. A deletion of all
/// keys from a certain key on is not taken into account, as in etcd: such a request may also put keys that it
/// deletes.
struct WrittenKeys {
  std::set<std::string_view> puts;
  KeySpans deletes;
};

/// Returns whether no put of `inner` conflicts with a write of its siblings or of the enclosing operations.
bool has_no_conflict(const WrittenKeys& inner, const WrittenKeys& outer) {
  return std::none_of(inner.puts.begin(), inner.puts.end(), [&](std::string_view key) {
    return outer.puts.contains(key) || boost::icl::contains(outer.deletes, key);
  });
}

void add(WrittenKeys& all, const WrittenKeys& more) {
  all.puts.insert(more.puts.begin(), more.puts.end());
  all.deletes += more.deletes;
}

/// Collects the writes of one level: first its deletions, then its nested transactions, then its puts. Both
/// branches of a nested transaction may write the same keys, since only one of them is executed. Returns
/// nothing if a key is written twice.
std::optional<WrittenKeys> collect_writes(const Ops& ops) {
  WrittenKeys writes;
  for (const RequestOp& op : ops) {
    if (op.request_case() != RequestOp::kRequestDeleteRange) continue;
    const std::string_view key = op.request_delete_range().key();
    const std::string_view end = op.request_delete_range().range_end();
    writes.deletes += end.empty() ? KeySpan::closed(key, key) : KeySpan::right_open(key, end);
  }
  for (const RequestOp& op : ops) {
    if (op.request_case() != RequestOp::kRequestTxn) continue;
    const auto success = collect_writes(op.request_txn().success());
    const auto failure = collect_writes(op.request_txn().failure());
    if (!success || !failure || !has_no_conflict(*success, writes) || !has_no_conflict(*failure, writes))
      return std::nullopt;
    add(writes, *success);
    add(writes, *failure);
  }
  for (const RequestOp& op : ops) {
    if (op.request_case() != RequestOp::kRequestPut) continue;
    const std::string_view key = op.request_put().key();
    if (boost::icl::contains(writes.deletes, key) || !writes.puts.insert(key).second) return std::nullopt;
  }
  return writes;
}

/// A single operation, which is the common case, cannot write a key twice.
bool writes_a_key_twice(const Ops& ops) {
  if (ops.empty() || (ops.size() == 1 && !ops[0].has_request_txn())) return false;
  return !collect_writes(ops);
}

/// Maps numbers that etcd does not define to 255. A plain cast could truncate such a number to a valid one.
template <class Enum>
Enum to_enum(int number) {
  constexpr int kUnknown = 255;
  return static_cast<Enum>(number >= 0 && number < kUnknown ? number : kUnknown);
}

Compare to_compare(etcdserverpb::Compare& from) {
  Compare compare;
  compare.result = to_enum<Compare::Result>(from.result());
  compare.target = to_enum<Compare::Target>(from.target());
  compare.key = std::move(*from.mutable_key());
  compare.range_end = std::move(*from.mutable_range_end());
  // If the value that is set does not belong to the target, the comparison is with 0 or an empty value
  // (ETCD_API.md#txn).
  switch (compare.target) {
    case Compare::Target::kVersion:
      compare.number = from.version();
      break;
    case Compare::Target::kCreate:
      compare.number = from.create_revision();
      break;
    case Compare::Target::kMod:
      compare.number = from.mod_revision();
      break;
    case Compare::Target::kLease:
      compare.number = from.lease();
      break;
    case Compare::Target::kValue:
      if (from.target_union_case() == etcdserverpb::Compare::kValue)
        compare.value = std::move(*from.mutable_value());
      break;
  }
  return compare;
}

Op to_nested_op(etcdserverpb::RequestOp& from) {
  switch (from.request_case()) {
    case etcdserverpb::RequestOp::kRequestRange:
      return {to_op(*from.mutable_request_range())};
    case etcdserverpb::RequestOp::kRequestPut:
      return {to_op(*from.mutable_request_put())};
    case etcdserverpb::RequestOp::kRequestDeleteRange:
      return {to_op(*from.mutable_request_delete_range())};
    case etcdserverpb::RequestOp::kRequestTxn:
      return {to_op(*from.mutable_request_txn())};
    case etcdserverpb::RequestOp::REQUEST_NOT_SET:
      break;
  }
  return {RangeOp{}};  // not reached: validate() has refused the request
}

}  // namespace

std::optional<ApiError> validate(const etcdserverpb::RangeRequest& request) {
  if (request.key().empty()) return errors::kEmptyKey;
  if (!etcdserverpb::RangeRequest::SortOrder_IsValid(request.sort_order()) ||
      !etcdserverpb::RangeRequest::SortTarget_IsValid(request.sort_target())) {
    return errors::kInvalidSortOption;
  }
  return std::nullopt;
}

std::optional<ApiError> validate(const etcdserverpb::PutRequest& request) {
  if (request.key().empty()) return errors::kEmptyKey;
  if (request.ignore_value() && !request.value().empty()) return errors::kValueProvided;
  if (request.ignore_lease() && request.lease() != 0) return errors::kLeaseProvided;
  return std::nullopt;
}

std::optional<ApiError> validate(const etcdserverpb::DeleteRangeRequest& request) {
  if (request.key().empty()) return errors::kEmptyKey;
  return std::nullopt;
}

std::optional<ApiError> validate(const etcdserverpb::TxnRequest& request, std::size_t ops_max) {
  if (const auto error = validate_ops(request, ops_max)) return error;
  if (writes_a_key_twice(request.success()) || writes_a_key_twice(request.failure()))
    return errors::kDuplicateKey;
  return std::nullopt;
}

RangeOp to_op(etcdserverpb::RangeRequest& request) {
  return {.key = std::move(*request.mutable_key()),
          .range_end = std::move(*request.mutable_range_end()),
          .limit = request.limit(),
          .revision = request.revision(),
          .sort_order = static_cast<SortOrder>(request.sort_order()),
          .sort_target = static_cast<SortTarget>(request.sort_target()),
          .keys_only = request.keys_only(),
          .count_only = request.count_only(),
          .min_mod_revision = request.min_mod_revision(),
          .max_mod_revision = request.max_mod_revision(),
          .min_create_revision = request.min_create_revision(),
          .max_create_revision = request.max_create_revision()};
}

PutOp to_op(etcdserverpb::PutRequest& request) {
  return {.key = std::move(*request.mutable_key()),
          .value = std::move(*request.mutable_value()),
          .lease = request.lease(),
          .prev_kv = request.prev_kv(),
          .ignore_value = request.ignore_value(),
          .ignore_lease = request.ignore_lease()};
}

DeleteRangeOp to_op(etcdserverpb::DeleteRangeRequest& request) {
  return {.key = std::move(*request.mutable_key()),
          .range_end = std::move(*request.mutable_range_end()),
          .prev_kv = request.prev_kv()};
}

TxnOp to_op(etcdserverpb::TxnRequest& request) {
  TxnOp txn;
  txn.compares.reserve(static_cast<std::size_t>(request.compare_size()));
  txn.success.reserve(static_cast<std::size_t>(request.success_size()));
  txn.failure.reserve(static_cast<std::size_t>(request.failure_size()));
  for (auto& compare : *request.mutable_compare()) txn.compares.push_back(to_compare(compare));
  for (auto& op : *request.mutable_success()) txn.success.push_back(to_nested_op(op));
  for (auto& op : *request.mutable_failure()) txn.failure.push_back(to_nested_op(op));
  return txn;
}

}  // namespace kv::api
