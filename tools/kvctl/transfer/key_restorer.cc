#include "tools/kvctl/transfer/key_restorer.h"

#include <algorithm>

#include "libkv/client/txn.h"
#include "tools/common/output/text.h"

namespace tools::kvctl {
namespace {

/// --max-txn-ops limits the sum of the operations on each path through nested transactions, not their total.
/// So a tree with few branches holds any number: a million keys count as 56 operations.
constexpr std::size_t kTxnBranchesMax = 8;

etcdserverpb::RequestOp count_op(const KeyRange& range) {
  etcdserverpb::RequestOp operation = get_op(range);
  operation.mutable_request_range()->set_count_only(true);
  return operation;
}

/// Names the limit of the servers that a transaction has exceeded, if it has.
Failure with_txn_limit(Failure failure, const etcdserverpb::TxnRequest& request) {
  if (failure.reason == Reason::kTooManyOperations) {
    failure.text += "; nothing was changed. Raise --max-txn-ops on all members to its default of 128";
  } else if (failure.reason == Reason::kRequestTooLarge || failure.reason == Reason::kMessageTooLarge) {
    failure.text += "; nothing was changed. The changes need one request of " +
                    format_bytes(request.ByteSizeLong()) +
                    ", and the default limit is 1.5 MiB: raise --max-request-bytes on all members";
  }
  return failure;
}

}  // namespace

Outcome<RangeState> read_range_state(Client& client, const KeyRange& range) {
  TRY_ASSIGN(const auto counted, client.call(count_op(range).request_range()));
  return RangeState{.range = range, .revision = counted.header().revision(), .keys = counted.count()};
}

etcdserverpb::RequestOp KeyRestorer::Change::operation(std::int64_t lease) const {
  return existed ? put_op(past.key, past.value, lease) : remove_op({past.key});
}

Outcome<bool> KeyRestorer::leaves_out(const KeyState& past) {
  TRY(look_up({past.lease}));
  return has_lost_lease(past) && lost_.are_left_out();
}

Outcome<void> KeyRestorer::add(const MaybeKey& past, const MaybeKey& current) {
  const std::size_t bytes = past ? past->key.size() + past->value.size() : current->key.size();
  if (pending_.size() >= kBatchKeysMax || bytes_ + bytes > kBatchBytesMax) TRY(flush());
  return stage(past, current, SIZE_MAX);
}

Outcome<void> KeyRestorer::stage(const MaybeKey& past, const MaybeKey& current, std::size_t bytes_max) {
  Change change{.past = past ? *past : KeyState(),
                .existed = past.has_value(),
                .current_revision = current ? current->mod_revision : 0,
                .current_lease = current ? current->lease : 0};
  if (!past) change.past.key = current->key;
  bytes_ += change.past.key.size() + change.past.value.size();
  if (bytes_ > bytes_max) {
    return refuse(kExitLimit, "the changes exceed " + format_bytes(bytes_max) +
                                  ", the most for one request; apply smaller parts, or use kvctl import");
  }
  pending_.push_back(std::move(change));
  return {};
}

Outcome<void> KeyRestorer::flush() {
  if (pending_.empty()) return {};
  TRY(splitter_.write<Change>(pending_, [this](auto part) { return write(part); }));
  pending_.clear();
  bytes_ = 0;
  return {};
}

void KeyRestorer::nest(std::span<const Change> changes, etcdserverpb::TxnRequest& txn) {
  std::size_t each = 1;
  while (each * kTxnBranchesMax < changes.size()) each *= kTxnBranchesMax;
  for (std::size_t i = 0; i < changes.size(); i += each) {
    if (each == 1) {
      *txn.add_success() = changes[i].operation(0);
    } else {
      nest(changes.subspan(i, std::min(each, changes.size() - i)), *txn.add_success()->mutable_request_txn());
    }
  }
}

// The only comparison is at the top, because a nested one that fails would stop just its own branch. It
// covers the keys that exist, so the count has to reveal those that have gone.
Outcome<RangeState> KeyRestorer::flush_atomically(const RangeState& read) {
  RangeState found = read;
  if (!dry_run_ && !pending_.empty()) {
    etcdserverpb::Compare unchanged = mod_revision_of(read.range.key) < read.revision + 1;
    unchanged.set_range_end(read.range.range_end);
    Txn txn;
    txn.when(std::move(unchanged)).then(count_op(read.range));
    nest(pending_, txn.request);
    const auto response = client_.call(txn.request);
    if (!response) return refuse(with_txn_limit(refuse(response.error()).error(), txn.request));
    if (!response->succeeded()) {
      return refuse(kExitConflict, "conflict: another client has changed or added a key below " +
                                       quote(read.range.key) + " after revision " +
                                       std::to_string(read.revision) + "; nothing was changed");
    }
    if (response->responses().empty()) return refuse(kExitProtocol, kInvalidResponse);
    found.revision = response->header().revision();
    found.keys = response->responses(0).response_range().count();
  }
  for (const Change& change : pending_) count(change);
  pending_.clear();
  bytes_ = 0;
  return found;
}

Outcome<void> KeyRestorer::look_up(std::set<std::int64_t> leases) {
  std::erase_if(leases, [this](std::int64_t lease) { return lease == 0 || leases_.contains(lease); });
  TRY_ASSIGN(const LeaseTimes existing, lease_calls_.look_up(leases));
  for (const std::int64_t lease : leases) leases_[lease] = existing.contains(lease);
  return {};
}

Outcome<void> KeyRestorer::look_up_leases(std::span<const Change> changes) {
  std::set<std::int64_t> leases;
  for (const Change& change : changes) leases.insert(change.past.lease);
  TRY(look_up(std::move(leases)));
  for (const Change& change : changes) {
    if (!has_lost_lease(change.past) || lost_.ttl.count() == 0 || new_lease_ != 0 || dry_run_) continue;
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(lost_.ttl.count());
    TRY_ASSIGN(const auto granted, client_.call(request));
    new_lease_ = granted.id();
  }
  return {};
}

bool KeyRestorer::has_lost_lease(const KeyState& past) const {
  return past.lease != 0 && !leases_.at(past.lease);
}

etcdserverpb::TxnRequest KeyRestorer::transaction(std::span<const Change> changes) const {
  Txn txn;
  for (const Change& change : changes) {
    const bool is_lost = has_lost_lease(change.past);
    if (is_lost && lost_.are_left_out()) continue;
    txn.when(mod_revision_of(change.past.key) == change.current_revision);
    txn.then(change.operation(is_lost ? new_lease_ : change.past.lease));
  }
  return std::move(txn.request);
}

Outcome<void> KeyRestorer::write(std::span<const Change> changes) {
  TRY(look_up_leases(changes));
  if (dry_run_) {
    for (const Change& change : changes) count(change);
    return {};
  }
  auto response = client_.call(transaction(changes));
  while (!response && response.error().reason == Reason::kLeaseNotFound) {
    leases_.clear();  // one of them has expired meanwhile
    new_lease_ = 0;
    TRY(look_up_leases(changes));
    response = client_.call(transaction(changes));
  }
  if (!response) return refuse(std::move(response.error()));
  if (response->succeeded()) {
    for (const Change& change : changes) count(change);
  } else if (changes.size() > 1) {
    // Another client has changed at least one of the keys. The others are restored nevertheless.
    for (std::size_t i = 0; i < changes.size(); ++i) TRY(write(changes.subspan(i, 1)));
  } else if (++counts_.conflicts == 1) {
    counts_.first_conflict = changes.front().past.key;
  }
  return {};
}

void KeyRestorer::count(const Change& change) {
  if (has_lost_lease(change.past)) {
    ++counts_.lost_lease;
    if (lost_.are_left_out()) return;
  }
  if (!change.existed) {
    ++counts_.deleted;
  } else if (change.current_revision == 0) {
    ++counts_.created;
  } else {
    ++counts_.changed;
    if (!has_lost_lease(change.past) && change.past.lease != change.current_lease) ++counts_.other_lease;
  }
}

}  // namespace tools::kvctl
