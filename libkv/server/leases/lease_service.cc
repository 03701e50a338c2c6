#include "libkv/server/leases/lease_service.h"

#include <algorithm>
#include <utility>

namespace kv {
namespace {

/// The maximum number of requests that wait for the revocation of one lease. Others are repeated by the
/// member that sent them.
constexpr std::size_t kAwaitingRevokeMax = 64;

/// Those who wait for one checkpoint that restores the full TTL of their leases. Renewals are late after a
/// hang, and a write for each of them would make the next ones late too.
struct AwaitedResets {
  static constexpr std::size_t kLeasesMax = 1000;

  void operator()(const std::expected<Outcome, RequestFailure>& outcome) const {
    if (!outcome || !outcome->result) return;
    for (const auto& done : waiting) done();
  }

  std::vector<std::function<void()>> waiting;
};

}  // namespace

LeaseService::LeaseService(const LeaseTimerOptions& timers, const ForwardedRequestsOptions& requests,
                           MemberContext& context, const SharedLeaseTable& leases, std::function<void()> wake)
    : context_(context),
      leases_(leases),
      wake_(std::move(wake)),
      requests_(requests, context,
                {.encode = encode_lease_message,
                 .decode = decode_lease_message,
                 .answer = [this](const LeaseMessage& request, Asker asker,
                                  Reply reply) { answer(request, asker, std::move(reply)); }}),
      election_timeout_(timers.election_timeout),
      timers_(timers) {}

void LeaseService::answer(const LeaseMessage& request, Asker asker, Reply reply) {
  {
    const std::lock_guard lock(mutex_);
    if (!leads_) return;
    if (request.kind == LeaseRequestKind::kKeepAlive) timers_.requested(request.lease, Clock::now());
  }
  ReadDone done = [this, kind = request.kind, lease = request.lease,
                   reply = std::move(reply)](const auto& view) {
    if (!view) return;
    if (kind == LeaseRequestKind::kKeepAlive) return renew(lease, reply);
    if (const auto ttl = local_ttl(lease)) reply(*ttl);
  };
  if (asker.id == context_.self()) return context_.read(std::move(done));
  context_.read_for(asker.id, asker.term, std::move(done));
}

/// The TTL begins now, because clients count it from the response.
void LeaseService::renew(std::int64_t lease, Reply reply) {
  std::unique_lock lock(mutex_);
  const auto now = Clock::now();
  std::int64_t ttl = 0;
  switch (timers_.renew(lease, timers_.active_time(now), now)) {
    case Renewal::kRenewed:
      if (const auto info = leases_.read([&](const LeaseTable& table) { return table.find(lease); }))
        ttl = info->ttl;
      ++counts_.renewed;
      break;
    case Renewal::kUnknown:
      break;
    case Renewal::kExpired:
      if (auto& waiting = awaiting_revoke_[lease]; waiting.size() < kAwaitingRevokeMax)
        waiting.push_back(std::move(reply));
      return;
    case Renewal::kNeedsCheckpoint: {
      const auto* const last =
          proposals_.empty() ? nullptr : proposals_.back().second.target<AwaitedResets>();
      if (last == nullptr || last->waiting.size() == AwaitedResets::kLeasesMax)
        proposals_.emplace_back(LeaseCheckpointOp{.term = term_, .leases = {}}, AwaitedResets());
      auto& [checkpoint, done] = proposals_.back();  // the next tick proposes it
      std::get<LeaseCheckpointOp>(checkpoint).leases.push_back({lease, 0});
      done.target<AwaitedResets>()->waiting.emplace_back([this, lease, reply] { renew(lease, reply); });
      lock.unlock();
      return wake_();
    }
    case Renewal::kNotLeader:
      return;
  }
  lock.unlock();
  reply({.ttl = ttl, .granted = ttl});
}

std::optional<LeaseTtl> LeaseService::local_ttl(std::int64_t lease) const {
  const std::lock_guard lock(mutex_);
  if (!timers_.is_leader()) return std::nullopt;
  const auto info = leases_.read([&](const LeaseTable& table) { return table.find(lease); });
  const auto left = timers_.remaining(lease, Clock::now());
  if (!info || !left) return LeaseTtl{.ttl = -1, .granted = 0};
  return LeaseTtl{.ttl = *left, .granted = info->ttl};
}

void LeaseService::on_status_changed(const raft::CoreStatus& status) {
  {
    const std::lock_guard lock(mutex_);
    const bool leads = status.role == raft::RoleName::kLeader;
    if (leads != leads_ || status.term != term_) {
      timers_.become_follower();
      probe_.reset();
      awaiting_revoke_.clear();
    }
    leads_ = leads;
    term_ = status.term;
  }
  requests_.on_status_changed(status);  // last, because this member may answer them now
}

void LeaseService::on_applied(AppliedBatch& batch) {
  const bool is_about_any_lease = batch.holds<LeaseGrantResult>() || batch.holds<LeaseRevokeResult>() ||
                                  batch.holds<LeaseCheckpointResult>();
  const raft::Term term = batch.entries.back().term;
  if (std::exchange(applied_term_, term) == term && !is_about_any_lease) return;
  std::vector<Reply> ended;
  {
    const std::lock_guard lock(mutex_);
    const auto now = Clock::now();
    for (const AppliedCommand& one : batch.outcomes) {
      if (one.is_retry) continue;  // was processed when the first attempt was applied
      if (one.outcome.result) process_result(*one.outcome.result, now, ended);
    }
    // Before the first entry of its term, the state of a leader may lack renewals by earlier leaders.
    if (leads_ && term == term_ && !timers_.is_leader()) {
      timers_.become_leader(term_, now, leases_.read([](const LeaseTable& table) { return table.list(); }));
      timers_.expire_until(Clock::time_point::min());
    }
  }
  for (Reply& reply : ended) reply(LeaseTtl{});
}

void LeaseService::process_result(const OperationResult& result, Clock::time_point now,
                                  std::vector<Reply>& ended) {
  if (const auto* grant = std::get_if<LeaseGrantResult>(&result)) {
    ++counts_.granted;
    timers_.granted(grant->lease, grant->ttl, now);
  } else if (const auto* revoke = std::get_if<LeaseRevokeResult>(&result)) {
    ++counts_.revoked;
    if (revoke->expired && timers_.is_leader()) ++counts_.expired;
    timers_.ended(revoke->lease);
    if (auto waiting = awaiting_revoke_.extract(revoke->lease); !waiting.empty()) {
      std::ranges::move(waiting.mapped(), std::back_inserter(ended));
    }
  } else if (const auto* checkpoint = std::get_if<LeaseCheckpointResult>(&result)) {
    for (const LeaseRemaining& remaining : checkpoint->leases) timers_.checkpointed(remaining, now);
  }
}

void LeaseService::on_tick(Clock::time_point now) {
  probe_before_expiry(now);
  propose_due(now);
  requests_.on_tick(now);
}

LeaseService::Clock::duration LeaseService::time_to_deadline(Clock::time_point now) const {
  const std::lock_guard lock(mutex_);
  return probe_ || !proposals_.empty() ? Clock::duration() : timers_.time_to_deadline(now);
}

/// A leader that cannot renew leases must not revoke them. So leases that have ended expire only after a read
/// has succeeded, as a renewal needs it. If this took long, renewals may have been held up as well, and get
/// the same time again to arrive.
void LeaseService::probe_before_expiry(Clock::time_point now) {
  std::unique_lock lock(mutex_);
  if (probe_ && now >= probe_->valid_from) timers_.expire_until(std::exchange(probe_, {})->covers);
  if (probe_ || !timers_.awaits_expiry(now)) return;
  probe_ = Probe{.covers = timers_.active_time(now)};
  const raft::Term term = term_;
  lock.unlock();
  context_.read([this, term, began = now](const auto& view) {
    const std::lock_guard later_lock(mutex_);
    if (term != term_ || !probe_) return;
    if (!view) return probe_.reset();
    const auto ended = Clock::now();
    probe_->valid_from = ended + std::min(ended - began, election_timeout_);
  });
}

/// Proposes the commands in the order in which they were created. A checkpoint that resets the TTL of a lease
/// must come after an earlier checkpoint of the same lease.
void LeaseService::propose_due(Clock::time_point now) {
  std::unique_lock lock(mutex_);
  LeaseTimers::Work work = timers_.tick(now);
  if (work.checkpoint) proposals_.emplace_back(std::move(*work.checkpoint), [](const auto&) {});
  for (const LeaseExpireOp& op : work.expire) {
    proposals_.emplace_back(op, [this, op](const auto& outcome) {
      if (outcome && outcome->result) return;  // processed when the command was applied
      const std::lock_guard later_lock(mutex_);
      timers_.failed(op, Clock::now());
    });
  }
  while (!proposals_.empty()) {
    auto [operation, done] = std::move(proposals_.front());
    proposals_.pop_front();
    lock.unlock();
    context_.write(std::move(operation), std::move(done));
    lock.lock();
  }
}

void LeaseService::fail_requests() {
  requests_.fail_requests();
  const std::lock_guard lock(mutex_);
  leads_ = false;
  timers_.become_follower();
  awaiting_revoke_.clear();
}

std::vector<std::int64_t> LeaseService::ids() const {
  {
    const std::lock_guard lock(mutex_);
    if (timers_.is_leader()) return timers_.ids_by_expiry();
  }
  std::vector<std::int64_t> ids;
  for (const LeaseInfo& info : leases_.read([](const LeaseTable& table) { return table.list(); })) {
    ids.push_back(info.id);
  }
  return ids;
}

LeaseCounts LeaseService::counts() const {
  const std::lock_guard lock(mutex_);
  return counts_;
}

}  // namespace kv
