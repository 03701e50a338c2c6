#include "tools/kvctl/transfer/key_restorer.h"

#include "libkv/client/txn.h"

namespace tools::kvctl {

Outcome<bool> KeyRestorer::leaves_out(const KeyState& past) {
  TRY(look_up_lease(past.lease));
  return has_lost_lease(past) && lost_.are_left_out();
}

Outcome<void> KeyRestorer::add(const MaybeKey& past, const MaybeKey& current) {
  Change change{.past = past ? *past : KeyState(),
                .existed = past.has_value(),
                .current_revision = current ? current->mod_revision : 0,
                .current_lease = current ? current->lease : 0};
  if (!past) change.past.key = current->key;
  const std::size_t bytes = change.past.key.size() + change.past.value.size();
  if (pending_.size() >= kBatchKeysMax || bytes_ + bytes > kBatchBytesMax) TRY(flush());
  bytes_ += bytes;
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

Outcome<void> KeyRestorer::look_up_lease(std::int64_t lease) {
  if (lease == 0 || leases_.contains(lease)) return {};
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(lease);
  TRY_ASSIGN(const auto response, client_.call(request));
  leases_[lease] = response.ttl() >= 0;
  return {};
}

Outcome<void> KeyRestorer::look_up_leases(std::span<const Change> changes) {
  for (const Change& change : changes) {
    TRY(look_up_lease(change.past.lease));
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
    const KeyState& past = change.past;
    const std::int64_t lease = is_lost ? new_lease_ : past.lease;
    txn.when(mod_revision_of(past.key) == change.current_revision);
    txn.then(change.existed ? put_op(past.key, past.value, lease) : remove_op({past.key}));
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
  while (!response && response.error().text.contains("etcdserver: requested lease not found")) {
    leases_.clear();  // one of them has expired meanwhile
    new_lease_ = 0;
    TRY(look_up_leases(changes));
    response = client_.call(transaction(changes));
  }
  if (!response) return refuse(std::move(response.error()));
  if (response->succeeded()) {
    if (counts_.total() == 0) first_write_ = response->header();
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
