#include "libkv/machine/apply/apply_txn.h"

#include "libkv/machine/apply/apply_kv.h"
#include "libkv/machine/apply/txn_plan.h"
#include "libkv/machine/command_version.h"

namespace kv {
namespace {

/// Executes the branches that plan_txn() has chosen. Only a disk error can stop it.
class Execution {
 public:
  Execution(Store& store, const TxnPath& path, ResultReader& results)
      : store_(store), path_(path), results_(results) {}

  std::expected<TxnResult, ReadFault> txn(TxnOp& op) {
    TxnResult result;
    result.succeeded = path_[next_++];
    std::vector<Op>& steps = branch_of(op, result.succeeded);
    result.responses.reserve(steps.size());
    for (Op& step : steps) {
      auto response = std::visit([this](auto& one) { return run(one); }, step.value);
      if (!response) return std::unexpected(std::move(response.error()));
      result.responses.push_back(std::move(*response));
    }
    return result;
  }

 private:
  using Response = std::expected<OpResult, ReadFault>;

  Response run(RangeOp& op) {
    results_.begin_step();
    return answer(results_.read(op));
  }
  Response run(PutOp& op) { return answer(put_step(store_, std::move(op), results_)); }
  Response run(DeleteRangeOp& op) { return answer(delete_range_step(store_, op, results_)); }
  Response run(TxnOp& op) {
    auto response = answer(txn(op));
    // ETCD_API.md#response-headers: the header of a nested Txn has no revision
    if (response) response->revision = 0;
    return response;
  }

  template <class T>
  Response answer(std::expected<T, ReadFault> result) {
    if (!result) return std::unexpected(std::move(result.error()));
    return OpResult{.revision = store_.revision(), .value = std::move(*result)};
  }

  Store& store_;
  const TxnPath& path_;
  ResultReader& results_;
  std::size_t next_ = 0;
};

}  // namespace

std::expected<TxnResult, ReadFault> apply_txn(Store& store, const LeaseTable& leases, TxnOp&& txn,
                                              ResultReader& results, std::uint32_t command_version) {
  const auto path = plan_txn(store.context(), &leases, txn,
                             command_version >= kKeptValuesVersion ? kKeptValueBytesMax : UINT64_MAX);
  if (!path) return std::unexpected(path.error());
  store.begin_request();
  auto result = Execution(store, *path, results).txn(txn);
  store.end_request();
  return result;
}

}  // namespace kv
