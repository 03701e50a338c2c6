#include "libkv/server/space/space_monitor.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "libkv/machine/tables/alarm_table.h"
#include "libkv/server/waiting_writes.h"
#include "libraft/base/thread.h"
#include "libraft/base/units.h"
#include "libraft/base/wall_clock.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/space.h"

namespace kv {
namespace {

constexpr std::chrono::milliseconds kMaintenanceInterval{500};
constexpr std::chrono::seconds kSettledMeasureInterval{2};
/// The maximum time for which a rewrite waits until compacted records are deleted, because old views may
/// still use them, and the interval at which it checks this.
constexpr std::chrono::milliseconds kCompactionWaitMax{60000};
constexpr std::chrono::milliseconds kCompactionPollInterval{10};
/// How often, and at which interval, a defragmentation tries to remove files that are still being read.
constexpr int kRemovalAttempts = 5;
constexpr std::chrono::milliseconds kRemovalPause{200};

/// After this time, the collection of garbage pauses for the next check of the quota.
constexpr std::chrono::seconds kCollectionTime{1};

/// See yielding_to_writes().
constexpr std::chrono::milliseconds kSliceOfRelease{20};
constexpr std::chrono::milliseconds kRestOfRelease{100};

/// The minimum time between two warnings that there is little space left.
constexpr std::chrono::hours kWarningInterval{1};
constexpr std::chrono::minutes kPostponedWarningInterval{1};

std::unexpected<raft::Error> stopped() {
  return raft::fail(raft::ErrorCode::kCancelled, "this member", "is stopping");
}

}  // namespace

SpaceMonitor::SpaceMonitor(const SpaceMonitorOptions& options, MemberContext& context,
                           KvStateMachine& machine)
    : own_quota_(options.quota_bytes),
      quota_(options.quota_bytes, options.election_timeout, context),
      context_(context),
      machine_(machine),
      disk_(options.disk_space, options.election_timeout, context, machine),
      compactor_(options.auto_compaction, context, machine, Clock::now(), options.kept_history),
      policy_(options.quota_bytes) {
  measure();
}

bool SpaceMonitor::admits(const Operation& operation) const {
  return fits_quota(quota_.get(), live_bytes(), cost_of(operation));
}

AlarmOp SpaceMonitor::own_alarm() const {
  return {.alarm = {.member = context_.self(), .type = AlarmType::kNoSpace, .automatic = true}};
}

void SpaceMonitor::raise_alarm(WriteDone done) {
  context_.propose(own_alarm(), std::move(done));
}

void SpaceMonitor::refuse(WriteDone done) {
  const RequestFailure refusal{ServerError::kNoSpace, Stage::kQueued};
  if (alarm()) return done(std::unexpected(refusal));
  raise_alarm([done = std::move(done), refusal](const auto&) { done(std::unexpected(refusal)); });
}

std::uint64_t SpaceMonitor::bytes_on_disk() const {
  const auto written = static_cast<std::int64_t>(machine_.bytes_written());
  return static_cast<std::uint64_t>(
      std::max<std::int64_t>(1, bytes_before_.load(std::memory_order_relaxed) + written));
}

std::uint64_t SpaceMonitor::bytes_in_use() const {
  return std::clamp<std::uint64_t>(machine_.bytes_in_use(), 1, bytes_on_disk());
}

std::uint64_t SpaceMonitor::live_bytes() const {
  return static_cast<std::uint64_t>(
      std::max<std::int64_t>(1, live_bytes_before_.load(std::memory_order_relaxed) + machine_.growth()));
}

void SpaceMonitor::measure() {
  const std::int64_t growth = machine_.growth();
  const std::uint64_t waiting = waiting_bytes(machine_);
  live_bytes_before_.store(static_cast<std::int64_t>(machine_.measure_live_bytes() + waiting) - growth,
                           std::memory_order_relaxed);
  const auto written = static_cast<std::int64_t>(machine_.bytes_written());
  const auto measured = static_cast<std::int64_t>(machine_.measure_bytes_on_disk() + waiting);
  written_at_measurement_ = static_cast<std::uint64_t>(written);
  bytes_before_.store(measured - written, std::memory_order_relaxed);
}

/// Adds the request before it checks the deleted revision. Otherwise it could miss the end of the compaction.
void SpaceMonitor::await_compaction(CompactionDone done) {
  std::unique_lock lock(compactions_mutex_);
  if (has_stopped_) {
    lock.unlock();
    return done(std::unexpected(ServerError::kStopped));
  }
  compactions_.emplace_back(machine_.view().compacted_revision(), std::move(done));
  lock.unlock();
  answer_compactions();
}

void SpaceMonitor::answer_compactions() {
  std::unique_lock lock(compactions_mutex_);
  while (!compactions_.empty() && compactions_.front().first <= machine_.deleted_revision()) {
    const CompactionDone done = std::move(compactions_.front().second);
    compactions_.pop_front();
    lock.unlock();
    done({});
    lock.lock();
  }
}

void SpaceMonitor::fail_requests() {
  std::unique_lock lock(compactions_mutex_);
  has_stopped_ = true;
  const auto waiting = std::exchange(compactions_, {});
  lock.unlock();
  for (const auto& [revision, done] : waiting) done(std::unexpected(ServerError::kStopped));
}

void SpaceMonitor::defragment(const DefragmentDone& done) {
  if (!defragmentations_.push(DefragmentDone(done))) done(stopped());
}

raft::Result<void> SpaceMonitor::start() {
  RETURN_IF_ERROR(disk_.start());
  ASSIGN_OR_RETURN(thread_,
                   raft::start_thread("maintenance", [this](const std::stop_token& stop) { run(stop); }));
  return {};
}

void SpaceMonitor::run(const std::stop_token& stop) {
  const auto should_continue = [&stop] { return !stop.stop_requested(); };
  while (should_continue()) {
    maintain(should_continue);
    std::vector<DefragmentDone> served;
    defragmentations_.pop_all_until(served, Clock::now() + time_to_next_round());
    std::erase(served, nullptr);
    if (served.empty()) continue;
    const auto result = defragment_now(should_continue);
    for (const auto& done : served) done(result || should_continue() ? result : stopped());
  }
}

/// A few small writes can wait for the next round, because bytes_on_disk() counts them.
void SpaceMonitor::on_applied(AppliedBatch& batch) {
  disk_.on_applied();
  if (machine_.bytes_written() - written_at_measurement_ >= raft::budget::kSmallBytes || nears_quota() ||
      batch.holds<CompactResult>() || batch.holds<AlarmResult>() || batch.holds<RaiseVersionResult>())
    note_change();
}

void SpaceMonitor::note_change() {
  if (idle_.note_change()) static_cast<void>(defragmentations_.push(nullptr));
}

std::chrono::milliseconds SpaceMonitor::time_to_next_round() {
  const auto when_idle = std::min(disk_.time_to_fill(), compactor_.check_interval());
  const bool is_settled =
      !are_files_changing_ && !machine_.compacting() && !nears_quota() && context_.alarms().empty();
  return is_settled && when_idle > kMaintenanceInterval && idle_.may_sleep() ? when_idle
                                                                             : kMaintenanceInterval;
}

void SpaceMonitor::stop_threads() {
  disk_.stop();
  thread_.request_stop();
  defragmentations_.close();
  if (thread_.joinable()) thread_.join();
  std::vector<DefragmentDone> unserved;
  defragmentations_.pop_all(unserved);
  std::erase(unserved, nullptr);
  for (const auto& done : unserved) done(stopped());
}

void SpaceMonitor::on_message(raft::NodeId from, const ComponentMessage& message) {
  if (message.kind == ComponentMessageKind::kClock) return compactor_.on_message(from, message);
  if (message.kind == ComponentMessageKind::kQuota) return quota_.on_message(from, message);
  disk_.on_report(from);
}

void SpaceMonitor::warn_if_near_quota(Clock::time_point now) {
  if (now < next_warning_ || !own_quota_ || !is_near_quota(*own_quota_, live_bytes())) return;
  next_warning_ = now + kWarningInterval;
  const auto megabytes = [](std::uint64_t bytes) { return std::to_string(bytes / 1'000'000) + " MB"; };
  context_.report(raft::LogLevel::kWarning, "space-low",
                  {{"reason", "the database has " + megabytes(live_bytes()) + " of " +
                                  megabytes(*own_quota_) + ", its maximum"},
                   {"action", "compact the history, delete keys, or raise --quota-backend-bytes"}});
}

/// Returns the unused bytes. Measuring lists all files, so it is done less often once they have settled.
std::uint64_t SpaceMonitor::measure_if_changing(Clock::time_point now) {
  const raft::Index applied = machine_.state_hash().index;
  const bool is_idle = std::exchange(measured_at_, applied) == applied && !machine_.compacting();
  if (is_idle && now < settled_until_) return 0;
  const std::uint64_t before = bytes_on_disk();
  measure();
  const std::uint64_t unused = machine_.measure_unused_bytes();
  are_files_changing_ = unused > 0 || bytes_on_disk() + raft::budget::kSmallBytes < before;
  const bool has_settled = is_idle && unused == 0 && bytes_on_disk() == before && !nears_quota();
  settled_until_ = has_settled ? now + kSettledMeasureInterval : now;
  return unused;
}

SpacePolicy::Advice SpaceMonitor::check_disk_space(Clock::time_point now) {
  const std::uint64_t unused = measure_if_changing(now);
  warn_if_near_quota(now);
  const ReadView view = machine_.view();
  const auto ignored = [](const auto&) {};
  compactor_.check(now, raft::wall_clock_now());
  const std::optional<Alarm> raised = alarm();
  std::vector<Alarm> of_absent = context_.is_leader() ? context_.alarms() : std::vector<Alarm>();
  std::erase_if(of_absent, [this](const Alarm& one) {
    return one.type != AlarmType::kNoSpace || !one.automatic || one.member == context_.self() ||
           context_.connected(one.member);
  });
  const bool is_final = quota_.update(now);
  policy_.set_quota(is_final || (!raised && of_absent.empty()) ? quota_.get() : own_quota_);
  const std::uint64_t on_disk = bytes_on_disk();
  const SpacePolicy::Advice advice =
      policy_.evaluate({.now = now,
                        .bytes_on_disk = on_disk,
                        .bytes_in_use = bytes_in_use(),
                        .revision = view.revision(),
                        .compacted = view.compacted_revision(),
                        .compacting = machine_.compacting(),
                        .alarm_active = raised.has_value(),
                        .raised_by_quota = raised && raised->automatic,
                        .absent_member_has_alarm = !of_absent.empty(),
                        .unused_bytes = unused,
                        .free = disk_.free(),
                        .headroom = disk_.headroom(),
                        .dead_bytes = on_disk - std::min(on_disk, live_bytes())});
  if (advice.clear_for_absent) {
    for (const Alarm& one : of_absent) context_.propose(AlarmOp{.deactivate = true, .alarm = one}, ignored);
  }
  if (context_.has_leader() && (advice.raise || advice.clear)) {
    AlarmOp op = own_alarm();
    op.deactivate = advice.clear;
    context_.propose(op, ignored);
  }
  return advice;
}

void SpaceMonitor::maintain(const ShouldContinue& should_continue) {
  const SpacePolicy::Advice advice = check_disk_space(Clock::now());
  if (advice.remove_replaced) static_cast<void>(machine_.remove_replaced_files());  // it is tried again
  const ShouldContinue paced = yielding_to_writes(should_continue);
  if (advice.reclaim) static_cast<void>(delete_and_rewrite(&KvStateMachine::reclaim, paced));
  if (advice.collect) collect_garbage(paced);
}

/// All members release the space of a compaction at the same moment. At full speed, that takes the CPU time
/// and the disk bandwidth that writes need. So it rests while they arrive, until the space is needed.
SpaceMonitor::ShouldContinue SpaceMonitor::yielding_to_writes(const ShouldContinue& should_continue) {
  return [this, &should_continue, since = Clock::now(), written = machine_.bytes_written()]() mutable {
    const Clock::duration worked = Clock::now() - since;
    if (worked < kSliceOfRelease) return should_continue();
    const std::uint64_t live = live_bytes();
    const std::uint64_t dead_max = std::min(2 * live, raft::budget::garbage_max(disk_.headroom()));
    const bool can_wait =
        bytes_on_disk() < live + dead_max && !nears_quota() && defragmentations_.size() == 0;
    if (std::exchange(written, machine_.bytes_written()) != machine_.bytes_written() && can_wait)
      std::this_thread::sleep_for(kRestOfRelease);
    since = Clock::now();
    return should_continue();
  };
}

void SpaceMonitor::collect_garbage(const ShouldContinue& should_continue) {
  const auto until = Clock::now() + kCollectionTime;
  raft::Result<bool> more = true;
  while (more.value_or(false) && Clock::now() < until) more = machine_.collect_garbage(should_continue);
  if (more.value_or(true)) are_files_changing_ = true;
  if (!more && should_continue()) report_failed_rewrite(more.error());
}

void SpaceMonitor::report_failed_rewrite(const raft::Error& error) {
  if (raft::is_postponed(error)) {
    if (Clock::now() < next_postponed_warning_) return;
    next_postponed_warning_ = Clock::now() + kPostponedWarningInterval;
    return context_.report(raft::LogLevel::kWarning, "rewrite-postponed",
                           {{"error", error.text()}, {"action", "free space on the disk, or enlarge it"}});
  }
  policy_.reclaim_failed(Clock::now());
  context_.report(raft::LogLevel::kError, "disk-space-not-released", {{"error", error.text()}});
}

raft::Result<void> SpaceMonitor::delete_and_rewrite(
    raft::Result<void> (KvStateMachine::*rewrite)(const ShouldContinue&),
    const ShouldContinue& should_continue) {
  is_rewriting_ = true;
  const auto until = Clock::now() + kCompactionWaitMax;
  const std::int64_t compacted = machine_.view().compacted_revision();
  const auto is_deleted = [&] { return machine_.deleted_revision() >= compacted; };
  while (!is_deleted() && should_continue() && Clock::now() < until) {
    std::this_thread::sleep_for(kCompactionPollInterval);
  }
  raft::Result<void> result =
      raft::fail(raft::ErrorCode::kUnavailable, "the compacted records",
                 "are not deleted yet: they are many, or a long read still needs them");
  if (is_deleted() && await_waiting_writes(machine_, should_continue))
    result = (machine_.*rewrite)(should_continue);
  is_rewriting_ = false;
  settled_until_ = {};
  note_change();
  measure();
  disk_.check();
  if (result) {
    policy_.reclaimed(compacted);
  } else if (should_continue()) {
    if (raft::is_postponed(result.error())) policy_.reclaim_postponed(compacted, disk_.free());
    report_failed_rewrite(result.error());
  }
  return result;
}

raft::Result<std::string> SpaceMonitor::defragment_now(const ShouldContinue& should_continue) {
  RETURN_IF_ERROR(delete_and_rewrite(&KvStateMachine::defragment, should_continue));
  ASSIGN_OR_RETURN(std::uint64_t kept, machine_.remove_replaced_files());
  for (int attempt = 1; kept > 0 && attempt < kRemovalAttempts; ++attempt) {
    std::this_thread::sleep_for(kRemovalPause);
    ASSIGN_OR_RETURN(kept, machine_.remove_replaced_files());
  }
  raft::await_released_space();
  static_cast<void>(check_disk_space(Clock::now()));  // so that the callers see the new size
  if (kept > 0) {
    return "a snapshot that is being read keeps " + raft::format_bytes(kept) +
           " of old files, with the deleted values in them; they are removed when it has ended";
  }
  if (machine_.command_version() < kCompactedResultsVersion && machine_.command_version() >= kSessionsVersion)
    return "stored results of sessions can keep deleted values until the upgrade of the cluster is confirmed";
  return "";
}

}  // namespace kv
