// Executes the operations on keys: those in the log on the store, and read-only Txns on a published view. A
// Txn is planned first, on the state before it (ETCD_API.md#txn).
#include <algorithm>
#include <compare>

#include "libkv/machine/apply/apply_entry.h"
#include "libkv/machine/apply/unread_results.h"
#include "libkv/machine/command_version.h"
#include "libkv/machine/state_machine.h"
#include "libkv/mvcc/key_range.h"
#include "libkv/mvcc/read/range_reader.h"
#include "libraft/base/check.h"

namespace kv {
namespace {

/// Every member reads and writes the values of puts with ignore_value, however small the request is. This
/// permits 128 of 1.5 MiB, as many as a Txn without nesting can have by default.
constexpr std::uint64_t kKeptValueBytesMax = (192U << 20U) + (64U << 10U);

using Checked = std::expected<void, ReadFault>;

/// For each Txn that is executed, whether its comparisons succeeded. The outermost Txn comes first, then the
/// nested ones depth-first in the order of the operations.
using TxnPath = std::vector<bool>;

/// The branch that is executed.
auto& branch_of(auto& txn, bool succeeded) {
  return succeeded ? txn.success : txn.failure;
}

/// For an unknown target, the comparison is always equal.
std::strong_ordering ordering(const Compare& compare, const KeyValueView& kv) {
  switch (compare.target) {
    case Compare::Target::kVersion:
      return kv.version <=> compare.number;
    case Compare::Target::kCreate:
      return kv.create_revision <=> compare.number;
    case Compare::Target::kMod:
      return kv.mod_revision <=> compare.number;
    case Compare::Target::kValue:
      return kv.value <=> std::string_view(compare.value);
    case Compare::Target::kLease:
      return kv.lease <=> compare.number;
  }
  return std::strong_ordering::equal;
}

/// For an unknown result, the comparison always succeeds.
bool holds(const Compare& compare, const KeyValueView& kv) {
  const auto order = ordering(compare, kv);
  switch (compare.result) {
    case Compare::Result::kEqual:
      return order == 0;
    case Compare::Result::kGreater:
      return order > 0;
    case Compare::Result::kLess:
      return order < 0;
    case Compare::Result::kNotEqual:
      return order != 0;
  }
  return true;
}

std::expected<bool, ReadFault> evaluate(const ReadContext& state, const Compare& compare) {
  for (CompareScan comparison(state, compare);;) {
    ASSIGN_OR_RETURN(const auto succeeded, comparison.step());
    if (succeeded) return *succeeded;
  }
}

Checked choose_branches(const ReadContext& state, const TxnOp& txn, TxnPath& path) {
  bool succeeded = true;
  for (const Compare& compare : txn.compares) {
    ASSIGN_OR_RETURN(succeeded, evaluate(state, compare));
    if (!succeeded) break;
  }
  path.push_back(succeeded);
  for (const Op& op : branch_of(txn, succeeded)) {
    if (const auto* nested = std::get_if<TxnOp>(&op.value)) {
      RETURN_IF_ERROR(choose_branches(state, *nested, path));
    }
  }
  return {};
}

/// Checks the operations that will be executed, in order. Returns the first error of a put, or if there is
/// none, the first error of a range, as etcd does.
class StepCheck {
 public:
  StepCheck(const ReadContext& state, const LeaseTable* leases, const TxnPath& path,
            std::uint64_t kept_bytes_max)
      : state_(state), leases_(leases), path_(path), kept_bytes_left_(kept_bytes_max) {}

  Checked all(const TxnOp& op) {
    RETURN_IF_ERROR(check(op));
    return range_error_;
  }

 private:
  Checked check(const TxnOp& op) {
    for (const Op& step : branch_of(op, path_[next_++])) {
      RETURN_IF_ERROR(std::visit([this](const auto& one) { return check(one); }, step.value));
    }
    return {};
  }

  /// A negative revision is treated as an old one here, as in etcd. In a separate Range request it means the
  /// newest revision.
  Checked check(const RangeOp& op) {
    if (op.revision == 0 || !range_error_) return {};
    if (op.revision > state_.revision) range_error_ = refuse(KvError::kFutureRevision);
    if (op.revision < state_.compacted) range_error_ = refuse(KvError::kCompacted);
    return {};
  }

  Checked check(const PutOp& op) {
    if (op.ignore_value || op.ignore_lease) {
      const Entry* const entry = state_.index.find(op.key);
      if (entry == nullptr || entry->deleted != 0 || deleted_before(op.key))
        return refuse(KvError::kKeyNotFound);
      const std::uint64_t kept = op.ignore_value ? entry->size : 0;
      if (kept > kept_bytes_left_) return refuse(KvError::kTxnTooLarge);
      kept_bytes_left_ -= kept;
    }
    if (!leases_->can_attach(op.lease)) return refuse(KvError::kLeaseNotFound);
    return {};
  }

  Checked check(const DeleteRangeOp& op) {
    deleted_.push_back(key_range(op.key, op.range_end));
    return {};
  }

  /// Whether an earlier delete in the same Txn removes this key. The API allows this if the two operations
  /// are in different nested Txns.
  [[nodiscard]] bool deleted_before(std::string_view key) const {
    return std::ranges::any_of(deleted_, [&](const KeyRange& range) { return range.contains(key); });
  }

  const ReadContext& state_;
  const LeaseTable* leases_;
  const TxnPath& path_;
  std::uint64_t kept_bytes_left_;
  std::size_t next_ = 0;
  Checked range_error_;  // the first error of a range
  std::vector<KeyRange> deleted_;
};

/// Decides which branches will be executed and whether an operation in them fails.
/// `state` is that before the Txn: of a view for a read-only Txn, and of the store for a Txn in the log.
/// `leases` may be null if the Txn has no puts.
std::expected<TxnPath, ReadFault> plan_txn(const ReadContext& state, const LeaseTable* leases,
                                           const TxnOp& txn, std::uint64_t kept_bytes_max = UINT64_MAX) {
  TxnPath path;
  RETURN_IF_ERROR(choose_branches(state, txn, path));
  RETURN_IF_ERROR(StepCheck(state, leases, path, kept_bytes_max).all(txn));
  return path;
}

/// For operations inside a request. The caller must have checked that the lease exists, and that the key
/// exists if ignore_value or ignore_lease is set.
std::expected<PutResult, ReadFault> put_step(Store& store, PutOp&& op, ResultReader& results) {
  results.begin_step();
  PutResult result;
  if (op.prev_kv) {
    ASSIGN_OR_RETURN(RangeResult found, results.read({.key = op.key, .range_end = {}}));
    if (!found.kvs.empty()) result.previous = std::move(found.kvs.front());
  }
  if (op.ignore_value || op.ignore_lease) {
    ASSIGN_OR_RETURN(RangeResult before, store.range({.key = op.key, .range_end = {}}));
    RAFT_CHECK(before.kvs.size() == 1);
    if (op.ignore_lease) op.lease = before.kvs.front().lease;
    if (op.ignore_value) op.value = std::move(before.kvs.front().value);
  }
  store.put(op.key, std::move(op.value), op.lease, op.ignore_value ? std::string_view() : op.compressed);
  return result;
}

/// Executes the branches that plan_txn() has chosen. Only a disk error can stop it.
class Execution {
 public:
  Execution(Store& store, const TxnPath& path, ResultReader& results)
      : store_(store), path_(path), results_(results) {}

  std::expected<TxnResult, ReadFault> txn(TxnOp& op) {
    TxnResult result{.succeeded = path_[next_++], .responses = {}};
    std::vector<Op>& steps = branch_of(op, result.succeeded);
    result.responses.reserve(steps.size());
    for (Op& step : steps) {
      ASSIGN_OR_RETURN(OpResult response, std::visit([this](auto& one) { return run(one); }, step.value));
      result.responses.push_back(std::move(response));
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
  Response run(DeleteRangeOp& op) { return answer(apply_delete_range(store_, op, results_)); }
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

std::expected<PutResult, ReadFault> apply_put(Store& store, const LeaseTable& leases, PutOp&& op,
                                              ResultReader& results) {
  if (!leases.can_attach(op.lease)) return refuse(KvError::kLeaseNotFound);
  if ((op.ignore_value || op.ignore_lease) && !store.exists(op.key)) return refuse(KvError::kKeyNotFound);
  return put_step(store, std::move(op), results);
}

std::expected<DeleteRangeResult, ReadFault> apply_delete_range(Store& store, const DeleteRangeOp& op,
                                                               ResultReader& results) {
  results.begin_step();
  DeleteRangeResult result;
  if (op.prev_kv) {
    ASSIGN_OR_RETURN(RangeResult found, results.read({.key = op.key, .range_end = op.range_end}));
    result.previous = std::move(found.kvs);
  }
  result.deleted = store.delete_range(op.key, op.range_end);
  return result;
}

std::expected<TxnResult, ReadFault> apply_txn(Store& store, const LeaseTable& leases, TxnOp&& txn,
                                              ResultReader& results, std::uint32_t command_version) {
  ASSIGN_OR_RETURN(const TxnPath path,
                   plan_txn(store.context(), &leases, txn,
                            command_version >= kKeptValuesVersion ? kKeptValueBytesMax : UINT64_MAX));
  return Execution(store, path, results).txn(txn);
}

bool is_read_only(const TxnOp& txn) {
  const auto is_range = [](const Op& op) { return std::holds_alternative<RangeOp>(op.value); };
  return std::ranges::all_of(txn.success, is_range) && std::ranges::all_of(txn.failure, is_range);
}

bool fits(const ReadView& view, const TxnOp& txn, ReadBudget& budget) {
  const auto compare_fits = [&](const Compare& compare) {
    return view.fits({.key = compare.key, .range_end = compare.range_end}, budget);
  };
  const auto op_fits = [&](const Op& op) { return view.fits(std::get<RangeOp>(op.value), budget); };
  return std::ranges::all_of(txn.compares, compare_fits) && std::ranges::all_of(txn.success, op_fits) &&
         std::ranges::all_of(txn.failure, op_fits);
}

CompareScan::CompareScan(const ReadContext& state, const Compare& compare)
    : compare_(compare),
      op_{.key = compare.key,
          .range_end = compare.range_end,
          .keys_only = compare.target != Compare::Target::kValue},
      reader_(state, op_) {}

std::expected<std::optional<bool>, ReadFault> CompareScan::step() {
  if (!std::exchange(is_open_, true)) RETURN_IF_ERROR(reader_.open());
  // If the key does not exist, its numbers are compared as 0, and a comparison of its value always fails.
  if (reader_.summary().count == 0) return std::optional(op_.keys_only && holds(compare_, KeyValueView{}));
  using enum RangeReader::Fields;
  ASSIGN_OR_RETURN(const auto rows, reader_.step(op_.keys_only ? kWithoutValue : kAll));
  const bool all_hold =
      std::ranges::all_of(rows, [this](const RangeRow& row) { return holds(compare_, row.kv); });
  reader_.release_part();
  return all_hold && !reader_.at_end() ? std::nullopt : std::optional(all_hold);
}

std::expected<Outcome, ReadFault> plan_read_txn(const ReadView& view, const TxnOp& txn, bool succeeded) {
  const ReadContext state = view.context();
  const TxnPath path{succeeded};
  RETURN_IF_ERROR(StepCheck(state, nullptr, path, 0).all(txn));
  TxnResult result{.succeeded = succeeded, .responses = {}};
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
  ASSIGN_OR_RETURN(const TxnPath path, plan_txn(view.context(), nullptr, txn));
  TxnResult result{.succeeded = path.front(), .responses = {}};
  for (const Op& op : branch_of(txn, result.succeeded)) {
    ASSIGN_OR_RETURN(RangeResult range, view.range(std::get<RangeOp>(op.value)));
    result.responses.push_back({.revision = view.revision(), .value = std::move(range)});
  }
  return result;
}

}  // namespace kv
