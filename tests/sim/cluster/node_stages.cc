// The threads of a member's driver (libraft/node/driver_stages.h), in virtual time.
#include <algorithm>
#include <utility>

#include "libraft/core/describe.h"
#include "tests/sim/cluster/node.h"

namespace sim {
namespace {

/// The longest time between an input and the step that handles it.
constexpr Micros kStepDelayMax = 100;
/// As in the driver: the time without writes after which the log stores the commit index.
constexpr Micros kCommitDelay = kSecond;
constexpr Micros kBackgroundPause = 2 * kMillisecond;
constexpr Micros kStall = 2 * kSecond;

}  // namespace

// The raft thread.

void Node::schedule_step() {
  if (std::exchange(due_.step, true)) return;
  schedule(random_.below(kStepDelayMax), [this] {
    due_.step = false;
    step();
  });
}

void Node::schedule_tick() {
  const std::chrono::nanoseconds limit = driver_->time_to_next_step();
  if (limit.count() <= 0) return schedule_step();
  if (std::exchange(due_.tick, true)) return;
  schedule(clock_.virtual_duration(limit), [this] {
    due_.tick = false;
    step();
  });
}

void Node::step() {
  const RaftChecks::CoreState before{status(), membership(), machine_->applied().index};
  driver_->step();
  if (!failure_) context_.raft.check_step(self_, before, core());
  if (!survives()) return;
  check_addresses();
  const raft::CoreStatus after = status();
  context_.trace.note(
      context_.queue.now(), "step", self_.value(), after.commit.value(), after.last.index.value(), [&] {
        return describe(after) + (before.membership == membership() ? "" : " " + describe(membership()));
      });
  if (after.role == raft::RoleName::kLeader && before.status.role != after.role) raise_command_version();
  begin_write();
  begin_apply();
  begin_snapshot_jobs();
  schedule_tick();
}

/// The members of a new cluster agree on the version themselves, once all of them run. A cluster that was
/// founded before the simulation began would have done so, but begins without a log.
void Node::raise_command_version() {
  const std::uint32_t version = context_.options.command_version;
  if (context_.options.founding || machine_->command_version() == version) return;
  kv::RaiseVersionOp raise{.version = version, .members = {}};
  for (const kv::MemberInfo& member : machine_->members()) raise.members.push_back(member.id);
  write(raise, {}, [](const WriteResult&) {});
}

/// Checks that a member can reach its whole configuration once it has applied the entries that it knows to be
/// committed. Otherwise a majority could be running without ever electing a leader.
void Node::check_addresses() {
  if (!context_.options.log_stores_commit || !known_peers_) return;
  if (machine_->applied().index < status().commit) return;
  for (const auto* peers : {&membership().voters, &membership().outgoing, &membership().learners}) {
    for (const raft::NodeId peer : *peers) {
      if (peer == self_ || known_peers_->contains(peer)) continue;
      // A new cluster has the oldest commands until all its members have run. They do not store these
      // addresses.
      if (machine_->command_version() < kv::kRemovedUrlsVersion &&
          raft::is_in(machine_->removed_members(), peer))
        continue;
      context_.verdict.fail("member " + describe(self_) + ": does not know the address of member " +
                            describe(peer));
    }
  }
}

// The log thread.

Micros Node::draw_duration(Micros typical, const DiskSpeed& speed) {
  const Micros now = context_.queue.now();
  const Micros stall = now < speed.stalled_until ? kStall + speed.stalled_until - now : 0;
  return random_.long_tailed(typical) + speed.delay + stall;
}

/// The data reaches the disk at the beginning or at the end of the time that the write takes.
void Node::begin_write() {
  if (due_.write || !driver_->take_writes()) return;
  due_.write = true;
  const Micros duration = draw_duration(context_.options.write_typical, log_speed_);
  const bool early = random_.percent(50);
  schedule(early ? 1 : duration, [this, rest = early ? duration : 0] {
    driver_->write();
    if (!survives()) return;
    if (rest == 0) return end_write();
    schedule(rest, [this] { end_write(); });
  });
}

void Node::end_write() {
  due_.write = false;
  written_at_ = context_.queue.now();
  driver_->report_writes();
  begin_write();
  store_commit_when_idle();
}

void Node::store_commit_when_idle() {
  if (due_.write || std::exchange(due_.commit, true)) return;
  schedule(written_at_ + kCommitDelay - context_.queue.now(), [this] {
    due_.commit = false;
    if (due_.write || context_.queue.now() < written_at_ + kCommitDelay) return store_commit_when_idle();
    driver_->write();
    survives();
  });
}

// The apply thread.

void Node::begin_apply() {
  if (due_.apply || !driver_->has_apply_items()) return;
  due_.apply = true;
  schedule(draw_duration(context_.options.apply_typical, state_speed_), [this] { end_apply(); });
}

void Node::end_apply() {
  driver_->apply();
  if (!survives()) return;
  due_.apply = false;
  if (std::exchange(due_.background, true)) return;
  schedule(kBackgroundPause, [this] { work_in_background(); });
}

void Node::work_in_background() {
  due_.background = false;
  if (due_.apply) return;
  const raft::BackgroundWork remaining = driver_->apply();
  if (!survives() || remaining == raft::BackgroundWork::kNone) return;
  due_.background = true;
  schedule(kBackgroundPause, [this] { work_in_background(); });
}

void Node::on_applied(const kv::AppliedBatch& batch) {
  disk_->run_background();
  context_.kv.check_applied(self_, batch.entries, batch.outcomes);
  check_state_hashes();
  const std::uint64_t last = batch.entries.back().index.value();
  context_.trace.note(context_.queue.now(), "apply", self_.value(), last, batch.entries.size(),
                      [&] { return "to " + std::to_string(last); });
  for (const kv::AppliedCommand& one : batch.outcomes) {
    if (one.origin == self_) count_events(one);
  }
  if (!streams_.empty()) schedule_watches();
}

void Node::count_events(const kv::AppliedCommand& applied) {
  Coverage& coverage = context_.coverage;
  const auto& result = applied.outcome.result;
  if (result == std::unexpected(kv::KvError::kOtherTerm)) coverage.hit(CoverageEvent::kCommandOfEarlierTerm);
  if (!result) return;
  if (applied.is_retry) coverage.hit(CoverageEvent::kRetryGotFirstResult);
  if (const auto* revoke = std::get_if<kv::LeaseRevokeResult>(&*result); revoke != nullptr && revoke->expired)
    coverage.hit(CoverageEvent::kLeaseExpired);
  if (const auto* checkpoint = std::get_if<kv::LeaseCheckpointResult>(&*result)) {
    for (const kv::LeaseRemaining& one : checkpoint->leases) {
      if (one.seconds == 0) coverage.hit(CoverageEvent::kLeaseCheckpointReset);
    }
  }
}

void Node::on_snapshot_installed() {
  disk_->run_background();
  context_.coverage.hit(CoverageEvent::kSnapshotInstalled);
  context_.kv.check_state(self_, machine_->applied(), machine_->view());
  check_state_hashes();
  schedule_watches();
}

void Node::check_state_hashes() {
  context_.kv.check_state_hashes(self_, machine_->state_hashes());
  const kv::StateHash now = machine_->state_hash();
  context_.kv.check_state_hashes(self_, {&now, 1});
}

// The snapshot thread.

void Node::begin_snapshot_jobs() {
  if (due_.jobs || !driver_->has_snapshot_jobs()) return;
  due_.jobs = true;
  schedule(draw_duration(context_.options.apply_typical, state_speed_), [this] {
    due_.jobs = false;
    driver_->run_snapshot_jobs();
    survives();
  });
}

}  // namespace sim
