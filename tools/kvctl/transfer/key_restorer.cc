#include "tools/kvctl/transfer/key_restorer.h"

namespace tools::kvctl {
namespace {}  // namespace

Outcome<void> KeyRestorer::add(const MaybeKey& past, const MaybeKey& current) {
  Change change{.past = past ? *past : KeyState(),
                .existed = past.has_value(),
                .current_revision = current ? current->mod_revision : 0};
  if (!past) change.past.key = current->key;
  const std::size_t bytes = change.past.key.size() + change.past.value.size();
  if (pending_.size() >= kBatchKeysMax || bytes_ + bytes > kBatchBytesMax) TRY(flush());
  bytes_ += bytes;
  pending_.push_back(std::move(change));
  return {};
}

Outcome<void> KeyRestorer::flush() {
  if (pending_.empty()) return {};
  TRY(look_up_leases(pending_));
  TRY(splitter_.write<Change>(pending_, [this](auto part) { return write(part); }));
  pending_.clear();
  bytes_ = 0;
  return {};
}

Outcome<void> KeyRestorer::look_up_leases(std::span<const Change> changes) {
  for (const Change& change : changes) {
    const std::int64_t lease = change.past.lease;
    if (lease == 0 || leases_.contains(lease)) continue;
    etcdserverpb::LeaseTimeToLiveRequest request;
    request.set_id(lease);
    TRY_ASSIGN(const auto response, client_.call(request));
    leases_[lease] = response.ttl() >= 0;
  }
  return {};
}

bool KeyRestorer::has_lost_lease(const Change& change) const {
  return change.past.lease != 0 && !leases_.at(change.past.lease);
}

etcdserverpb::TxnRequest KeyRestorer::transaction(std::span<const Change> changes) const {
  etcdserverpb::TxnRequest request;
  for (const Change& change : changes) {
    auto& unchanged = *request.add_compare();
    unchanged.set_key(change.past.key);
    unchanged.set_target(etcdserverpb::Compare::MOD);
    unchanged.set_result(etcdserverpb::Compare::EQUAL);
    unchanged.set_mod_revision(change.current_revision);
    etcdserverpb::RequestOp& operation = *request.add_success();
    if (!change.existed) {
      operation.mutable_request_delete_range()->set_key(change.past.key);
      continue;
    }
    auto& put = *operation.mutable_request_put();
    put.set_key(change.past.key);
    put.set_value(change.past.value);
    if (!has_lost_lease(change)) put.set_lease(change.past.lease);
  }
  return request;
}

Outcome<void> KeyRestorer::write(std::span<const Change> changes) {
  if (dry_run_) {
    for (const Change& change : changes) count(change);
    return {};
  }
  auto response = client_.call(transaction(changes));
  while (!response && response.error().text.contains("etcdserver: requested lease not found")) {
    leases_.clear();  // one of them has expired meanwhile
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
  if (!change.existed) {
    ++counts_.deleted;
  } else if (change.current_revision == 0) {
    ++counts_.created;
  } else {
    ++counts_.changed;
  }
  if (has_lost_lease(change)) ++counts_.without_lease;
}

}  // namespace tools::kvctl
