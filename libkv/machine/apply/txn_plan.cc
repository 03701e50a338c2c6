#include "libkv/machine/apply/txn_plan.h"

#include <algorithm>
#include <compare>

#include "libkv/mvcc/key_range.h"
#include "libkv/mvcc/read/read_fault.h"

namespace kv {
namespace {

using Checked = std::expected<void, ReadFault>;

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
  const bool by_value = compare.target == Compare::Target::kValue;
  RangeOp op;
  op.key = compare.key;
  op.range_end = compare.range_end;
  op.keys_only = !by_value;
  RangeReader reader(state, op);
  if (auto opened = reader.open(); !opened) return std::unexpected(opened.error());
  // If the key does not exist, its numbers are compared as 0, and a comparison of its value always fails.
  if (reader.summary().count == 0) return !by_value && holds(compare, KeyValueView{});
  for (;;) {
    const auto rows = reader.next();
    if (!rows) return std::unexpected(rows.error());
    if (rows->empty()) return true;
    if (!std::ranges::all_of(*rows, [&](const RangeRow& row) { return holds(compare, row.kv); }))
      return false;
  }
}

Checked choose_branches(const ReadContext& state, const TxnOp& txn, TxnPath& path) {
  bool succeeded = true;
  for (const Compare& compare : txn.compares) {
    const auto held = evaluate(state, compare);
    if (!held) return std::unexpected(held.error());
    succeeded = *held;
    if (!succeeded) break;
  }
  path.push_back(succeeded);
  for (const Op& op : branch_of(txn, succeeded)) {
    if (const auto* nested = std::get_if<TxnOp>(&op.value)) {
      if (auto chosen = choose_branches(state, *nested, path); !chosen) return chosen;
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
    auto checked = txn(op);
    return checked ? range_error_ : checked;
  }

 private:
  Checked txn(const TxnOp& op) {
    for (const Op& step : branch_of(op, path_[next_++])) {
      auto checked = std::visit([this](const auto& one) { return check(one); }, step.value);
      if (!checked) return checked;
    }
    return {};
  }

  Checked check(const TxnOp& op) { return txn(op); }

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
    return std::any_of(deleted_.begin(), deleted_.end(),
                       [&](const KeyRange& range) { return range.contains(key); });
  }

  const ReadContext& state_;
  const LeaseTable* leases_;
  const TxnPath& path_;
  std::uint64_t kept_bytes_left_;
  std::size_t next_ = 0;
  Checked range_error_;  // the first error of a range
  std::vector<KeyRange> deleted_;
};

}  // namespace

const std::vector<Op>& branch_of(const TxnOp& txn, bool succeeded) {
  return succeeded ? txn.success : txn.failure;
}

std::vector<Op>& branch_of(TxnOp& txn, bool succeeded) {
  return succeeded ? txn.success : txn.failure;
}

std::expected<TxnPath, ReadFault> plan_txn(const ReadContext& state, const LeaseTable* leases,
                                           const TxnOp& txn, std::uint64_t kept_bytes_max) {
  TxnPath path;
  if (auto chosen = choose_branches(state, txn, path); !chosen) return std::unexpected(chosen.error());
  if (auto checked = StepCheck(state, leases, path, kept_bytes_max).all(txn); !checked)
    return std::unexpected(checked.error());
  return path;
}

}  // namespace kv
