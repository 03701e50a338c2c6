// The commands that members propose themselves: those for leases, as in libkv/server/leases/lease_service.cc,
// and the one that raises the command version. The leader measures leases with an exact clock, even if its
// ticks are too long or too short.
#include <utility>

#include "libkv/machine/command_version.h"
#include "tests/sim/cluster/node.h"

namespace sim {
namespace {

/// Commands that members propose themselves have numbers from here on, so that they differ from those of the
/// clients.
constexpr std::uint64_t kFirstOwnCommand = 1ULL << 60U;

}  // namespace

kv::LeaseTimers::Time Node::clock_time() const {
  return kv::LeaseTimers::Time(std::chrono::microseconds(context_.queue.now()));
}

void Node::update_lease_keeper() {
  const raft::CoreStatus status = replica_->status();
  if (status.role != raft::RoleName::kLeader) return keeper_->become_follower();
  if (keeper_->is_leader() && leader_term_ == status.term) return;
  leader_term_ = status.term;
  keeper_->become_leader(leader_term_, clock_time(), machine_->leases().table().list());
  raise_command_version();
}

/// A new cluster begins to use all commands at once (libkv/server/membership/version_monitor.h).
void Node::raise_command_version() {
  if (machine_->command_version() == kv::kSupportedVersion) return;
  kv::RaiseVersionOp raise{.version = kv::kSupportedVersion, .members = {}};
  for (const kv::MemberInfo& member : machine_->members()) raise.members.push_back(member.id);
  propose_own(raise);
}

void Node::tick_leases() {
  if (!running()) return;
  kv::LeaseTimers::Work work = keeper_->tick(clock_time());
  if (work.checkpoint) propose_own(*work.checkpoint);
  for (const kv::LeaseExpireOp& op : work.expire) propose_own(op);
}

void Node::propose_own(const kv::Operation& operation) {
  const std::uint64_t number = kFirstOwnCommand + (self_.value() << 40U) + next_own_command_++;
  propose(number, operation);
}

void Node::handle_lease_outcome(const kv::OperationResult& result) {
  if (const auto* grant = std::get_if<kv::LeaseGrantResult>(&result)) {
    keeper_->granted(grant->lease, grant->ttl, clock_time());
  } else if (const auto* revoke = std::get_if<kv::LeaseRevokeResult>(&result)) {
    if (revoke->expired) context_.coverage.hit(CoverageEvent::kLeaseExpired);
    keeper_->ended(revoke->lease);
  } else if (const auto* checkpoint = std::get_if<kv::LeaseCheckpointResult>(&result)) {
    for (const kv::LeaseRemaining& one : checkpoint->leases) keeper_->checkpointed(one, clock_time());
  }
}

void Node::keep_alive(std::uint64_t ticket, std::int64_t lease) {
  if (!keeper_->is_leader()) return;
  keep_alive_requests_[ticket] = {.lease = lease, .requested_at = keeper_->active_time(clock_time())};
  read(ticket);
}

void Node::answer_reads(std::span<const std::uint64_t> tickets) {
  std::vector<std::uint64_t> others;
  for (const std::uint64_t ticket : tickets) {
    if (keep_alive_requests_.contains(ticket)) {
      renew(ticket);
    } else {
      others.push_back(ticket);
    }
  }
  if (!others.empty()) callbacks_.on_reads_ready(self_, others, machine_->view());
}

void Node::renew(std::uint64_t ticket) {
  const auto node = keep_alive_requests_.extract(ticket);
  const KeepAliveRequest& request = node.mapped();
  switch (keeper_->renew(request.lease, request.requested_at, clock_time())) {
    case kv::Renewal::kRenewed:
      return callbacks_.on_lease_renewed(ticket, machine_->leases().table().find(request.lease)->ttl);
    case kv::Renewal::kUnknown:
      return callbacks_.on_lease_renewed(ticket, 0);
    case kv::Renewal::kNeedsCheckpoint:
      context_.coverage.hit(CoverageEvent::kLeaseCheckpointReset);
      return propose_own(kv::LeaseCheckpointOp{.term = leader_term_, .leases = {{request.lease, 0}}});
    case kv::Renewal::kExpired:
    case kv::Renewal::kNotLeader:
      return;
  }
}

}  // namespace sim
