#include "libkv/client/lease_table.h"

#include <ranges>

#include "libraft/base/check.h"
#include "libraft/base/descriptors.h"

namespace kv::client {
namespace {

constexpr std::chrono::milliseconds kPatienceMin{100};

/// Whether a lease is lost if it is not renewed in time. One that tolerates outages only waits for faults of
/// the cluster.
bool needs_renewal_in_time(const KeptLease& lease) {
  return !lease.tolerates_outages || (lease.error && (lease.error->code == ErrorCode::kNoPermission ||
                                                      raft::is_final_shortage(lease.error->cause)));
}

}  // namespace

void LeaseTable::unlist(KeptLease& lease) {
  RAFT_CHECK(lease.is_in_table);
  const std::size_t erased =
      lease.ticket != 0 ? due_.erase(lease.ticket) : by_renewal_.erase({lease.renew_at, &lease});
  RAFT_CHECK(erased == 1);
  by_loss_.erase({lease.lost_at(), &lease});
}

void LeaseTable::list(KeptLease& lease) {
  if (lease.ticket != 0) {
    due_.emplace(lease.ticket, &lease);
  } else {
    by_renewal_.emplace(lease.renew_at, &lease);
  }
  if (needs_renewal_in_time(lease)) by_loss_.emplace(lease.lost_at(), &lease);
}

void LeaseTable::add(KeptLease& lease, BootTime renew_at) {
  RAFT_CHECK(!lease.is_in_table && lease.ticket == 0);
  lease.is_in_table = true;
  lease.renew_at = renew_at;
  ttls_.insert(lease.ttl);
  list(lease);
}

void LeaseTable::remove(KeptLease& lease) {
  if (!lease.is_in_table) return;
  unlist(lease);
  ttls_.erase(ttls_.find(lease.ttl));
  lease.is_in_table = false;
}

void LeaseTable::set_tolerance(KeptLease& lease, bool tolerates_outages) {
  if (lease.is_in_table) unlist(lease);
  lease.tolerates_outages = tolerates_outages;
  if (lease.is_in_table) list(lease);
}

void LeaseTable::advance(BootTime now) {
  while (next_renewal() <= now) {
    KeptLease& lease = *by_renewal_.begin()->second;
    unlist(lease);
    lease.ticket = ++last_ticket_;
    if (!lease.error && now < lease.lost_at()) lease.error = Error{ErrorCode::kTimeout, "no response"};
    list(lease);
  }
}

std::vector<std::int64_t> LeaseTable::next_requests(Renewals& stream, BootTime now) {
  std::vector<std::int64_t> ids;
  for (auto next = due_.upper_bound(stream.last_ticket);
       next != due_.end() && stream.open.size() < stream.open_max; ++next) {
    stream.last_ticket = next->first;
    stream.open.push_back({.ticket = next->first, .lease = next->second->id, .sent = now});
    ids.push_back(next->second->id);
  }
  return ids;
}

KeptLease* LeaseTable::find_due(std::uint64_t ticket) const {
  const auto found = due_.find(ticket);
  return found == due_.end() ? nullptr : found->second;
}

// The gRPC proxy of etcd does not keep the order of the requests.
KeptLease* LeaseTable::answer(Renewals& stream, std::int64_t id, bool exists) {
  const auto request = std::ranges::find(stream.open, id, &Renewals::Request::lease);
  if (request == stream.open.end()) return nullptr;
  const BootTime sent = request->sent;
  KeptLease* const lease = find_due(request->ticket);
  stream.open.erase(request);
  stream.open_max = std::min(stream.open_max + 1, kOpenRequestsMax);
  if (lease == nullptr) return nullptr;
  if (!exists) {
    lose(*lease, "the lease has expired or was revoked");
    return lease;
  }
  unlist(*lease);
  lease->ticket = 0;
  lease->error.reset();
  lease->pause = {};
  lease->valid_until = sent + lease->ttl;
  lease->renew_at = sent + lease->ttl / 3;
  list(*lease);
  return lease;
}

KeptLease* LeaseTable::refuse(const Renewals& stream, const Error& error, BootTime now) {
  KeptLease* const lease = stream.open.empty() ? nullptr : find_due(stream.open.front().ticket);
  if (lease == nullptr) return nullptr;
  unlist(*lease);
  lease->ticket = 0;
  lease->error = error;
  lease->pause = std::max(kRefusalPause, std::min(2 * lease->pause, lease->ttl));
  lease->renew_at = now + lease->pause;
  list(*lease);
  return lease;
}

void LeaseTable::fail_due(const Error& error) {
  for (KeptLease* const lease : due_ | std::views::values) {
    lease->error = error;
    if (!lease->tolerates_outages) continue;
    by_loss_.erase({lease->lost_at(), lease});
    if (needs_renewal_in_time(*lease)) by_loss_.emplace(lease->lost_at(), lease);
  }
}

void LeaseTable::lose(KeptLease& lease, std::string reason) {
  if (!lease.loss_reason.empty()) return;
  remove(lease);
  lease.loss_reason = std::move(reason);
  losses_.push_back(lease.lost);
}

void LeaseTable::lose_overdue(BootTime now) {
  while (next_loss() <= now) {
    KeptLease& lease = *by_loss_.begin()->second;
    RAFT_CHECK(lease.loss_reason.empty());
    lose(lease, "the lease could not be renewed in time: " +
                    (lease.error ? lease.error->text : "this process was suspended or delayed"));
  }
}

std::stop_source LeaseTable::take_loss() {
  RAFT_CHECK(!losses_.empty());
  std::stop_source first = std::move(losses_.front());
  losses_.pop_front();
  return first;
}

std::chrono::milliseconds LeaseTable::patience() const {
  return empty() ? kPatienceMin : std::max(kPatienceMin, *ttls_.begin() / 3);
}

std::chrono::milliseconds LeaseTable::longest_patience() const {
  return empty() ? kPatienceMin : std::max(kPatienceMin, *ttls_.rbegin() / 3);
}

}  // namespace kv::client
