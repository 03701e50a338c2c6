// Evaluates a read-only Txn on a published view (ETCD_API.md#txn).
#include <algorithm>

#include "libkv/machine/apply/txn_plan.h"
#include "libkv/machine/apply/unread_results.h"
#include "libkv/machine/state_machine.h"

namespace kv {
namespace {

bool only_ranges(const std::vector<Op>& ops) {
  return std::all_of(ops.begin(), ops.end(),
                     [](const Op& op) { return std::holds_alternative<RangeOp>(op.value); });
}

}  // namespace

bool is_read_only(const TxnOp& txn) {
  return only_ranges(txn.success) && only_ranges(txn.failure);
}

bool fits(const ReadView& view, const TxnOp& txn, ReadBudget& budget) {
  const auto compare_fits = [&](const Compare& compare) {
    return view.fits({.key = compare.key, .range_end = compare.range_end}, budget);
  };
  const auto op_fits = [&](const Op& op) { return view.fits(std::get<RangeOp>(op.value), budget); };
  return std::ranges::all_of(txn.compares, compare_fits) && std::ranges::all_of(txn.success, op_fits) &&
         std::ranges::all_of(txn.failure, op_fits);
}

std::expected<Outcome, ReadFault> plan_read_txn(const ReadView& view, const TxnOp& txn) {
  const auto path = plan_txn(view.context(), nullptr, txn);
  if (!path) return std::unexpected(path.error());
  TxnResult result{.succeeded = path->front(), .responses = {}};
  UnreadResults unread{.ranges = {}, .view = view};
  for (const Op& op : branch_of(txn, result.succeeded)) {
    unread.ranges.push_back(
        {.step = result.responses.size(), .op = std::get<RangeOp>(op.value), .before = {}});
    result.responses.push_back({.revision = view.revision(), .value = RangeResult()});
  }
  return Outcome{.revision = view.revision(),
                 .result = std::move(result),
                 .unread = std::make_shared<const UnreadResults>(std::move(unread))};
}

std::expected<TxnResult, ReadFault> read_txn(const ReadView& view, const TxnOp& txn) {
  const auto path = plan_txn(view.context(), nullptr, txn);
  if (!path) return std::unexpected(path.error());
  TxnResult result;
  result.succeeded = path->front();
  for (const Op& op : branch_of(txn, result.succeeded)) {
    auto range = view.range(std::get<RangeOp>(op.value));
    if (!range) return std::unexpected(std::move(range.error()));
    result.responses.push_back({.revision = view.revision(), .value = std::move(*range)});
  }
  return result;
}

}  // namespace kv
