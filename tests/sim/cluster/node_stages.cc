// The threads of a member's driver (tests/sim/cluster/driver_stages.h), in virtual time.
#include <algorithm>
#include <utility>
#include <vector>

#include "libraft/base/check.h"
#include "libraft/core/describe.h"
#include "tests/sim/cluster/server.h"

namespace sim {
namespace {

/// The longest time between an input and the step that handles it.
constexpr Micros kStepDelayMax = 100;
/// As in the driver: the time without writes after which the log stores the commit index.
constexpr Micros kCommitDelay = kSecond;
constexpr Micros kBackgroundPause = 2 * kMillisecond;
constexpr Micros kLateTicks = 2;
constexpr Micros kReadTypical = 100;
/// A member sends its URLs once a second, and many messages may be lost.
constexpr std::size_t kSecondsWithoutAddressMax = 20;
constexpr Micros kStall = 2 * kSecond;

}  // namespace

// The raft thread.

void Node::schedule_step() {
  if (std::exchange(due_.step, true)) return;
  schedule(driver_ && driver_->meets_no_queue() ? 0 : random_.below(kStepDelayMax), [this] {
    due_.step = false;
    step();
  });
}

std::chrono::nanoseconds Node::time_to_tick() const {
  const SimOptions& options = context_.options;
  const bool may_be_late = options.late_ticks && std::holds_alternative<raft::Follower>(core().role());
  return driver_->time_to_next_step() +
         std::chrono::microseconds(may_be_late ? kLateTicks * options.tick : 0);
}

void Node::schedule_tick() {
  const std::chrono::nanoseconds limit = time_to_tick();
  const Micros delay = limit.count() > 0 ? clock_.virtual_duration(limit) : 0;
  const Micros time = context_.queue.now() + delay;
  if (due_.tick && *due_.tick <= time) return;
  due_.tick = time;
  schedule(delay, [this, time] {
    if (due_.tick != time) return;
    due_.tick.reset();
    if (time_to_tick().count() > 0) return schedule_tick();
    check_sleep();
    step();
  });
}

/// Checks with a copy of the core that the member has not slept through a deadline.
void Node::check_sleep() {
  const std::uint32_t quiet = driver_->replica().quiet_ticks();
  if (quiet == 0) return;
  raft::Core awake = core();
  const raft::Effects effects = awake.step(std::vector<raft::Event>(quiet, raft::Tick{}));
  if (!effects.sends.empty() || effects.persist || !effects.log_reads.empty() ||
      !effects.reads_ready.empty() || awake.status() != core().status())
    context_.verdict.fail("member " + describe(self_) + ": has slept through a tick that had work");
}

void Node::step() {
  const RaftChecks::CoreState before{status(), membership(), machine_->applied().index};
  driver_->step();
  if (host_.participant()->failure() == nullptr) context_.raft.check_step(self_, before, core());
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
  begin_waiting_writes();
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
/// committed. Otherwise a majority could be running without ever electing a leader. The states and logs of
/// clusters with older commands cannot store what this needs; check_sender() covers those as well.
void Node::check_addresses() {
  for (const auto* peers : {&membership().voters, &membership().outgoing, &membership().learners}) {
    for (const raft::NodeId peer : *peers) {
      if (peer == self_ || knows_address_of(peer) || machine_->applied().index < status().commit) continue;
      // After a crash, the commit index may be from before the addition of a learner. No election needs that
      // one.
      if (peers == &membership().learners && core().shared().configurations.newest().index > status().commit)
        continue;
      // Nor does it need a learner that was replaced, whose address its successor has.
      if (peers == &membership().learners &&
          std::ranges::count(machine_->members(), peer, &kv::MemberInfo::id) == 0)
        continue;
      if (machine_->command_version() >= kv::kRemovedUrlsVersion &&
          !context_.kv.was_removed_by_old_command(peer))
        context_.verdict.fail("member " + describe(self_) + ": does not know the address of member " +
                              describe(peer));
    }
  }
}

/// Checks that a member soon knows the address of each one in its configuration from which it hears.
void Node::check_sender(raft::NodeId from) {
  if (knows_address_of(from) || !membership().has(from)) return;
  context_.coverage.hit(CoverageEvent::kAddressUnknown);
  std::set<Micros>& seconds = heard_from_[from];
  seconds.insert(context_.queue.now() / kSecond);
  if (seconds.size() > kSecondsWithoutAddressMax)
    context_.verdict.fail("member " + describe(self_) + ": does not learn the address of member " +
                          describe(from));
}

// The log thread.

Micros Node::draw_duration(Micros typical, const DiskSpeed& speed) {
  const Micros now = context_.queue.now();
  const Micros stall = now < speed.stalled_until ? kStall + speed.stalled_until - now : 0;
  return random_.long_tailed(typical) + speed.delay + stall;
}

/// The data reaches the disk at the beginning or at the end of the time that the write takes.
void Node::begin_write() {
  if (due_.write || !driver_->take_log_jobs()) return;
  due_.write = true;
  const bool writes = driver_->has_taken_writes();
  const Micros duration = draw_duration(writes ? context_.options.write_typical : kReadTypical, log_speed_);
  const bool early = writes && random_.percent(50);
  schedule(early ? 1 : duration, [this, rest = early ? duration : 0] {
    driver_->read_and_write();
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
    driver_->read_and_write();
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
  check_stored();
  begin_waiting_writes();
  if (std::exchange(due_.background, true)) return;
  schedule(kBackgroundPause, [this] { work_in_background(); });
}

void Node::work_in_background() {
  due_.background = false;
  if (due_.apply) return;
  // The work of the maintenance thread. After an error of the disk, the next write ends the process.
  const auto collected = machine_->collect_garbage([] { return true; });
  RAFT_CHECK(collected || collected.error().code != raft::ErrorCode::kCorruption);
  const raft::BackgroundWork remaining = driver_->apply();
  if (!survives()) return;
  begin_waiting_writes();
  if (remaining == raft::BackgroundWork::kNone) return;
  due_.background = true;
  schedule(kBackgroundPause, [this] { work_in_background(); });
}

void Node::on_applied(const kv::AppliedBatch& batch) {
  raft::testing::FaultEnv::run_background();
  context_.kv.check_continuation(self_, std::exchange(applied_term_, batch.entries.back().term),
                                 batch.entries);
  context_.kv.check_applied(self_, batch.entries, batch.outcomes);
  if (context_.options.faults.is_careless)
    last_applied_ = context_.tree.record(last_applied_, batch.entries, batch.outcomes, *machine_,
                                         context_.is_of_clone ? kNeverApplied : context_.queue.now());
  if (std::exchange(applied_version_, machine_->command_version()) < kv::kRemovedUrlsVersion)
    context_.kv.record_removals_by_old_commands(machine_->removed_members());
  check_state_hashes();
  const std::uint64_t last = batch.entries.back().index.value();
  context_.trace.note(context_.queue.now(), "apply", self_.value(), last, batch.entries.size(),
                      [&] { return "to " + std::to_string(last); });
  for (const kv::AppliedCommand& one : batch.outcomes) {
    if (one.origin == self_) count_events(one);
  }
  if (!streams_.empty() || machine_->compacting()) schedule_watches();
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
  raft::testing::FaultEnv::run_background();
  context_.coverage.hit(CoverageEvent::kSnapshotInstalled);
  applied_term_ = machine_->applied().term;
  last_applied_ = context_.tree.find(*machine_);
  context_.kv.check_state(self_, machine_->applied(), machine_->view());
  check_state_hashes();
  schedule_watches();
}

void Node::check_state_hashes() {
  context_.kv.check_state_hashes(self_, machine_->state_hashes());
  const kv::StateHash now = machine_->state_hash();
  context_.kv.check_state_hashes(self_, {&now, 1});
}

// The write-behind thread.

/// Every second member has its log and its state on one disk.
void Node::begin_waiting_writes() {
  if (due_.waiting_writes || !driver_->has_waiting_writes()) return;
  due_.waiting_writes = true;
  const Micros of_log = self_.value() % 2 == 0 ? log_speed_.delay : 0;
  schedule(draw_duration(context_.options.apply_typical, state_speed_) + of_log, [this] {
    due_.waiting_writes = false;
    driver_->write_waiting();
    if (!survives()) return;
    check_stored();
    begin_waiting_writes();
  });
}

void Node::check_stored() {
  context_.raft.check_stored(self_, machine_->stored());
  if (machine_->applied().index > status().durable) context_.coverage.hit(CoverageEvent::kAppliedAheadOfLog);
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
