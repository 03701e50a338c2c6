#include "libraft/replica/driver.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "libraft/base/format.h"
#include "libraft/base/log_event.h"
#include "libraft/base/thread.h"
#include "libraft/core/describe.h"
#include "libraft/core/quorum.h"
#include "libraft/disk/descriptor_wait.h"
#include "libraft/disk/space.h"
#include "libraft/replica/driver_impl.h"

namespace raft {
namespace {

/// Logs a change of the role, the leader or the term.
void log_change(const LogSink& log, const CoreStatus& before, const CoreStatus& now) {
  std::string_view event = before.role != now.role ? "role-changed" : "term-changed";
  if (now.leader != before.leader) event = now.leader ? "leader-changed" : "leader-lost";
  LogFields fields{{"role", std::string(name(now.role))},
                   {"term", std::to_string(now.term.value())},
                   {"leader", now.leader ? describe(*now.leader) : "none"}};
  if (before.leader && !now.leader) fields.push_back({"previous_leader", describe(*before.leader)});
  fields.push_back({"commit_index", std::to_string(now.commit.value())});
  fields.push_back({"last_index", std::to_string(now.last.index.value())});
  log_event(log, LogLevel::kInfo, event, fields);
}

/// Logs a peer whose disk is not reliable.
void log_loss(const LogSink& log, const LostEntries& lost) {
  log_event(log, LogLevel::kError, "peer-lost-entries",
            {{"peer", describe(lost.peer)},
             {"acknowledged_index", std::to_string(lost.acknowledged.value())},
             {"last_index", std::to_string(lost.last.value())},
             {"reason", "its disk ignores flushes, or its data directory was replaced by an older copy"},
             {"action", "sending the entries again"}});
}

void log_revert(const LogSink& log, const CoreStatus& now) {
  log_event(log, LogLevel::kError, "log-reverted",
            {{"last_index", std::to_string(now.last.index.value())},
             {"reason",
              "another member has seen this log get further, so the disk was reverted or ignores flushes, or "
              "the data directory was replaced by an older copy"},
             {"action", "voting only after catching up with a leader, or hearing from all voting members"}});
}

void log_second_leader(const LogSink& log, const SecondLeader& other) {
  log_event(log, LogLevel::kError, "second-leader",
            {{"peer", describe(other.id)},
             {"term", std::to_string(other.term.value())},
             {"reason", "that member acts as a leader too, probably on an old copy of its data directory"},
             {"action", "ignoring it; stop it, and start it with an empty data directory"}});
}

using Clock = std::chrono::steady_clock;

/// Maximum number of ticks that the replica receives at once after a pause, besides quiet ones. More could
/// cause needless elections.
constexpr std::uint32_t kTicksAtOnceMax = 3;
/// A link counts as stalled after two election timeouts, but not before TCP has tried a few times.
constexpr std::chrono::milliseconds kStallMin{2000};
/// Interval at which the state machine is asked again for background work that was blocked.
constexpr std::chrono::milliseconds kBlockedWorkInterval{50};
/// While entries arrive, background work pauses for so many times as long as its last slice took, and as the
/// entries since then, up to kBackgroundRestMax. Otherwise a compaction, which all members begin at once,
/// would take the CPU time that the writes need, just when they need most.
constexpr int kRestPerSlice = 2;
constexpr int kRestPerBatch = 6;
constexpr std::chrono::milliseconds kBackgroundRestMax{200};

/// Time without writes after which the log stores the commit index of the last ones. Those who read the log
/// of a running member, such as kvwal archive, then know that they are committed.
constexpr std::chrono::seconds kCommitDelay{1};

template <class... Arguments>
void set_default(std::function<void(Arguments...)>& callback) {
  if (!callback) callback = [](Arguments...) {};
}

/// Adds a later write to a batch. Its entries replace those in the batch from the same index on.
void merge(LogBatch& batch, Persist&& write) {
  if (write.hard_state) batch.hard_state = write.hard_state;
  batch.commit = write.commit;
  if (write.stored) {
    batch.stored = std::move(write.stored);
    batch.commit_alone = true;
  }
  if (write.entries.empty()) return;
  const Index first = write.entries.front().index;
  while (!batch.entries.empty() && batch.entries.back().index >= first) batch.entries.pop_back();
  batch.entries.insert(batch.entries.end(), std::make_move_iterator(write.entries.begin()),
                       std::make_move_iterator(write.entries.end()));
}

/// Makes all `writes` durable with a single sync (group commit). A write that changes the base of the log
/// needs further syncs. The content of `writes` is moved from. An error is final.
Result<void> write_log(LogStore& log, std::vector<Persist>& writes) {
  LogBatch batch;
  for (Persist& write : writes) {
    if (write.base) {
      if (write.hard_state) batch.hard_state = std::exchange(write.hard_state, std::nullopt);
      RETURN_IF_ERROR(log.append(std::exchange(batch, {})));
      RETURN_IF_ERROR(log.keep_term_starts(write.term_starts));
      RETURN_IF_ERROR(log.truncate_prefix(*write.base));
    }
    merge(batch, std::move(write));
  }
  return log.append(batch);
}

Error lost_history_error(const LostHistory& lost) {
  if (lost.was_sole_voter) {
    return {ErrorCode::kCorruption, std::string(LostHistory::kPlace),
            formatted(
                "member {} shows that the cluster has gone on without this member, which has led as the only "
                "voter on an old copy of its data, up to entry {}; it has the only copy of the entries "
                "that it has committed since, and keeps its data",
                describe(lost.leader), lost.last.value())};
  }
  return {
      ErrorCode::kCorruption, std::string(LostHistory::kPlace),
      "has lost committed entries: the leader, member " + describe(lost.leader) + ", lacks the entries " +
          std::to_string(lost.first.value()) + " to " + std::to_string(lost.last.value()) +
          " of this member, and possibly earlier ones, because the disk of a member was reverted to an older "
          "state, or ignores flushes; this member may have the only copy of them, and keeps its "
          "data"};
}

}  // namespace

Result<std::unique_ptr<Driver>> Driver::start(const ReplicaOptions& options, DriverParts parts,
                                              DriverEvents events, LogSink log) {
  set_default(events.reads_ready);
  set_default(events.status_changed);
  set_default(events.membership_changed);
  if (!events.sleep_max) {
    const auto limit = events.ticked ? std::chrono::nanoseconds() : std::chrono::nanoseconds::max();
    events.sleep_max = [limit] { return limit; };
  }
  set_default(events.ticked);
  set_default(events.failed);
  set_default(events.snapshot_sent);
  ASSIGN_OR_RETURN(
      Replica replica,
      Replica::create(options, *parts.log, {parts.machine->applied(), parts.machine->configuration()},
                      parts.state_sources, parts.copy_caught_up != nullptr, parts.committed,
                      parts.sole_voter_wait));
  auto driver = std::make_unique<Driver>(
      std::make_unique<Impl>(options, parts, std::move(events), std::move(log), std::move(replica)));
  Impl& impl = *driver->impl_;
  if (impl.write_behind != nullptr) impl.allow_early_apply();
  if (!impl.parts.has_threads) {
    impl.begin_steps();
    return driver;
  }
  if (impl.write_behind != nullptr) {
    ASSIGN_OR_RETURN(impl.write_behind_thread,
                     start_thread("write-behind", [&impl] { impl.run_write_behind(); }));
  }
  ASSIGN_OR_RETURN(impl.snapshot_thread, start_thread("snapshots", [&impl] { impl.run_snapshots(); }));
  ASSIGN_OR_RETURN(impl.apply_thread, start_thread("apply", [&impl] { impl.run_apply(); }));
  ASSIGN_OR_RETURN(impl.log_thread, start_thread("log", [&impl] { impl.run_log(); }));
  // Last, so that a driver that fails to start has sent nothing.
  ASSIGN_OR_RETURN(impl.raft_thread, start_thread("raft", [&impl] { impl.run_raft(); }));
  return driver;
}

Driver::Driver(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Driver::Driver() : adoption_mutex_(std::make_unique<std::shared_mutex>()) {}

void Driver::adopt(std::unique_ptr<Driver> started) {
  const std::lock_guard lock(*adoption_mutex_);
  impl_ = started ? std::move(started->impl_) : nullptr;
}

std::shared_lock<std::shared_mutex> Driver::hold() const {
  return adoption_mutex_ ? std::shared_lock(*adoption_mutex_) : std::shared_lock<std::shared_mutex>();
}

Driver::~Driver() {
  stop_threads();
}

void Driver::stop() {
  if (!belongs_to_node()) stop_threads();
}

/// Stops the threads in the order in which they pass work on, so that each can still complete what it was
/// given.
void Driver::stop_threads() {
  const auto held = hold();
  if (!impl_) return;
  std::lock_guard lock(impl_->stop_mutex);
  DescriptorWait* const wait = impl_->log_thread.joinable() ? impl_->parts.log->descriptor_wait() : nullptr;
  if (wait != nullptr) wait->suspend();
  impl_->inbox->close();
  if (impl_->raft_thread.joinable()) impl_->raft_thread.join();
  impl_->sole_voter_end = UINT64_MAX;
  impl_->log_jobs.close();
  if (impl_->log_thread.joinable()) impl_->log_thread.join();
  impl_->apply_items.close();
  if (impl_->apply_thread.joinable()) impl_->apply_thread.join();
  if (impl_->write_behind_thread.joinable()) {
    impl_->write_behind->close();
    impl_->write_behind_thread.join();
  }
  impl_->snapshot_jobs.close();
  if (impl_->snapshot_thread.joinable()) impl_->snapshot_thread.join();
  if (wait != nullptr) wait->resume();
}

bool Driver::propose(SharedBytes payload) {
  return !belongs_to_node() && impl_->inbox->propose(std::move(payload));
}

bool Driver::propose_in_term(SharedBytes payload, Term term) {
  const auto held = hold();
  if (!impl_) return false;
  return impl_->inbox->propose_bound({std::move(payload), term});
}

bool Driver::read(std::uint64_t ticket) {
  return !belongs_to_node() && impl_->inbox->read(ticket);
}

bool Driver::read_for_node(std::uint64_t ticket) {
  const auto held = hold();
  if (!impl_) return false;
  return impl_->inbox->read(ticket);
}

bool Driver::read_for(std::uint64_t ticket, NodeId asker, Term term) {
  return !belongs_to_node() && impl_->inbox->read_for({ticket, asker, term});
}

bool Driver::may_read_at_once() const {
  const auto held = hold();
  if (!impl_) return false;
  return !impl_->failed && impl_->sole_voter_end <= impl_->applier.applied().value();
}

void Driver::receive(NodeId from, std::vector<Message> messages) {
  if (!belongs_to_node()) impl_->inbox->receive(from, std::move(messages));
}

void Driver::receive_for_node(NodeId from, std::vector<Message> messages) {
  const auto held = hold();
  if (!impl_) return;
  impl_->inbox->receive(from, std::move(messages));
}

void Driver::disconnected(NodeId peer) {
  const auto held = hold();
  if (!impl_) return;
  impl_->inbox->add([&](ReplicaInput& input) {
    if (!is_in(input.disconnected, peer)) input.disconnected.push_back(peer);
  });
}

void Driver::transfer_leadership(std::optional<NodeId> target) {
  const auto held = hold();
  if (!impl_) return;
  impl_->inbox->add([&](ReplicaInput& input) { input.transfer = TransferLeadership{target}; });
}

void Driver::wake() {
  const auto held = hold();
  if (!impl_) return;
  impl_->inbox->add([](ReplicaInput&) {});
}

CoreStatus Driver::status() const {
  const auto held = hold();
  if (!impl_) return {};
  std::lock_guard lock(impl_->status_mutex);
  return impl_->status;
}

Membership Driver::membership() const {
  const auto held = hold();
  if (!impl_) return {};
  std::lock_guard lock(impl_->status_mutex);
  return impl_->membership;
}

std::vector<NodeId> Driver::caught_up_peers() const {
  const auto held = hold();
  if (!impl_) return {};
  std::lock_guard lock(impl_->status_mutex);
  return impl_->caught_up_peers;
}

DiskDelays Driver::disk_delays() const {
  const auto held = hold();
  if (!impl_) return {};
  std::lock_guard lock(impl_->status_mutex);
  return impl_->disk_delays;
}

bool Driver::is_quorum_silent() const {
  const auto held = hold();
  return impl_ && impl_->is_quorum_silent.load(std::memory_order_relaxed);
}

Index Driver::applied() const {
  const auto held = hold();
  if (!impl_) return {};
  return impl_->applier.applied();
}

std::uint64_t Driver::backlog() const {
  const auto held = hold();
  if (!impl_) return 0;
  const std::uint64_t done = impl_->applier.applied().value();
  const std::uint64_t committed = impl_->committed.load(std::memory_order_acquire);
  return committed > done ? committed - done : 0;
}

Driver::ProgressCounters Driver::progress_counters() const {
  const auto held = hold();
  if (!impl_) return {};
  return {impl_->raft_steps.load(), impl_->applier.batches(), impl_->synced_batches.load()};
}

std::uint64_t Driver::peer_losses() const {
  const auto held = hold();
  if (!impl_) return 0;
  return impl_->peer_losses.load(std::memory_order_relaxed);
}

void Driver::Impl::run_raft() {
  begin_steps();
  for (ReplicaInput input; inbox->take(input, wait_limit());) step(input);
}

/// Under load, the raft thread is better: it collects the input of all threads in one batch, and they go on.
bool Driver::Impl::meets_no_queue(const ReplicaInput& input) const {
  if (input.persisted) return log_jobs.size() == 0;
  return input.proposals.size() + input.bound_proposals.size() + input.read_tickets.size() == 1 &&
         replica.is_idle();
}

StandIn Driver::Impl::stand_in() {
  if (!parts.shares_steps || !parts.has_threads) return {};
  return {.is_allowed = [this](const ReplicaInput& input) { return meets_no_queue(input); },
          .step =
              [this](ReplicaInput& input) {
                step(input);
                return wait_limit();
              }};
}

void Driver::Impl::allow_early_apply() {
  write_behind->set_log(replica.logged(), false);
  replica.allow_early_apply([this](const Entry& entry) {
    return entry.type != EntryType::kConfiguration && parts.machine->may_apply_early(entry);
  });
}

Index Driver::Impl::stored() const {
  return write_behind != nullptr ? std::min(applier.applied(), write_behind->stored()) : applier.applied();
}

void Driver::Impl::begin_steps() {
  next_tick = parts.now() + options.tick;
  events.membership_changed(replica.membership());
}

void Driver::Impl::step(ReplicaInput& input) {
  add_due_ticks(input, parts.now());
  if (failed.load(std::memory_order_relaxed)) return;
  input.applied = applier.applied();
  input.stored = stored();
  input.state_awaits_log = write_behind != nullptr && input.ticks > 0 && write_behind->awaits_log();
  input.is_state_full = write_behind != nullptr && write_behind->is_full();
  input.wall_time = parts.wall_time();
  if (input.synced && parts.retained) input.retained = parts.retained();
  if (parts.log_room) input.log_room = parts.log_room();
  // Input arrives between the ticks that the thread would have slept through. These are reported together.
  unreported_ticks += input.ticks;
  const bool ticked =
      input.ticks > 0 && (input.ticks > quiet_ticks || unreported_ticks >= options.core.heartbeat_ticks / 2);
  if (input.ticks > 0) {
    if (replica.status().role == RoleName::kLeader) {
      add_membership_target(input);
      input.stalled = stalled_peers();
    }
    input.round_trip = round_trip_to_quorum();
  }
  ReplicaWork work = replica.step(std::move(input));
  if (work.lost_history) return fail_stop(lost_history_error(*work.lost_history));
  if (work.has_copy_caught_up && parts.copy_caught_up && !std::exchange(has_reported_copy, true))
    parts.copy_caught_up();
  if (work.second_leader && std::exchange(second_leader, work.second_leader) != work.second_leader)
    log_second_leader(log, *work.second_leader);
  publish_status();
  if (write_behind != nullptr)
    write_behind->set_log(replica.logged(), replica.core().shared().has_slow_disk());
  // Late, because the threads that continue the work may interrupt this one.
  if (!dispatch(work)) return;
  // With learners, publish after every step, so that a learner can be promoted as soon as it has caught up.
  if (ticked || !replica.membership().learners.empty()) publish_membership();
  if (ticked) {
    has_new_status = false;
    unreported_ticks = 0;
    is_quorum_silent.store(replica.core().is_quorum_silent(), std::memory_order_relaxed);
    events.ticked(Clock::now());
  }
  quiet_ticks = ticks_to_sleep();
  raft_steps.fetch_add(1, std::memory_order_relaxed);
}

/// Returns how long the raft thread may wait for input.
std::chrono::nanoseconds Driver::Impl::wait_limit() const {
  return next_tick + (quiet_ticks * options.tick) - parts.now();
}

std::uint32_t Driver::Impl::ticks_to_sleep() const {
  const std::uint32_t quiet = replica.quiet_ticks();
  // The application acts on these changes at the next tick. No other thread writes `membership`.
  if (quiet == 0 || has_new_status || membership != replica.membership()) return 0;
  return static_cast<std::uint32_t>(
      std::clamp<std::int64_t>((events.sleep_max() / options.tick) - unreported_ticks, 0, quiet));
}

void Driver::Impl::add_due_ticks(ReplicaInput& input, BootClock::time_point now) {
  while (next_tick <= now && input.ticks < quiet_ticks + kTicksAtOnceMax) {
    next_tick += options.tick;
    ++input.ticks;
  }
  input.slept_ticks = std::min(input.ticks, quiet_ticks);
  if (next_tick > now) return;
  input.paused = true;
  next_tick = now + options.tick;  // the other missed ticks are dropped
}

/// Must be called after `input.applied` was set, so that the target is not from an earlier state.
void Driver::Impl::add_membership_target(ReplicaInput& input) {
  if (auto target = parts.machine->membership_target())
    input.target = SetMembershipTarget{.target = std::move(*target), .applied = *input.applied};
}

/// Members that are not connected count with an election timeout.
RoundTrip Driver::Impl::round_trip_to_quorum() const {
  const std::chrono::milliseconds longest = options.core.election_ticks * options.tick;
  const auto longest_ms = static_cast<std::uint64_t>(longest.count());
  const std::uint64_t time_left = quorum_value(replica.membership(), [&](NodeId id) {
    if (id == options.self) return longest_ms;
    return static_cast<std::uint64_t>((longest - std::min(parts.transport->round_trip(id), longest)).count());
  });
  return {longest_ms - std::min(time_left, longest_ms)};
}

StalledPeers Driver::Impl::stalled_peers() const {
  const auto limit = std::max(kStallMin, 2 * options.core.election_ticks * options.tick);
  StalledPeers stalled{replica.membership().peers_of(options.self)};
  std::erase_if(stalled.peers, [&](NodeId id) { return parts.transport->stalled_for(id) < limit; });
  return stalled;
}

/// Passes the work of a step on to the other threads and to the transport.
bool Driver::Impl::dispatch(ReplicaWork& work) {
  bool queued = true;
  for (const LostEntries& lost : work.lost_entries) {
    log_loss(log, lost);
    peer_losses.fetch_add(1, std::memory_order_relaxed);
  }
  for (const auto& [peer, match] : work.transfers) {
    log_event(log, match ? LogLevel::kInfo : LogLevel::kWarning,
              match ? "snapshot-sent" : "snapshot-not-installed", {{"peer", describe(peer)}});
    events.snapshot_sent(peer, match.has_value());
  }
  // Queue committed entries first, because clients are waiting for their results.
  if (work.install) queued = apply_items.push(InstallState{*work.install}) && queued;
  if (!work.apply.empty()) queued = apply_items.push(std::move(work.apply)) && queued;
  // The next chunk of a snapshot is prepared while this one is sent.
  for (SnapshotJob& job : work.jobs) queued = snapshot_jobs.push(std::move(job)) && queued;
  // Send messages before the disk write is queued, so that the followers receive the entries while the leader
  // writes them (thesis 10.2.1).
  for (auto& [to, messages] : work.outgoing) parts.transport->send(to, std::move(messages));
  for (const LogReadRequest& read : work.log_reads) queued = log_jobs.push(read) && queued;
  if (work.persist) queued = log_jobs.push(std::move(*work.persist)) && queued;
  if (work.sync) {
    const bool is_beside = write_behind != nullptr || parts.machine->syncs_while_applying();
    queued = (is_beside ? snapshot_jobs.push(SyncState{}) : apply_items.push(SyncState{})) && queued;
  }
  for (ReadyReads& reads : work.reads) {
    if (reads.index <= applier.applied() &&
        !(events.reads_on_apply_thread && events.reads_on_apply_thread())) {
      events.reads_ready(reads.tickets);
    } else {
      queued = apply_items.push(std::move(reads)) && queued;
    }
  }
  if (!queued)
    fail_stop({ErrorCode::kLimit, "raft thread", "the queue to the disk or the state machine is full"});
  return queued;
}

void Driver::Impl::publish_status() {
  const CoreStatus now = replica.status();
  const Membership& members = replica.membership();
  const bool is_sole_voter = now.role == RoleName::kLeader && !members.joint() &&
                             members.voters.size() == 1 && members.voters.front() == options.self;
  sole_voter_end = is_sole_voter ? now.last.index.value() : UINT64_MAX;
  CoreStatus before;
  {
    std::lock_guard lock(status_mutex);
    before = std::exchange(status, now);
  }
  if (before == now) return;
  committed.store(now.commit.value(), std::memory_order_release);
  if (now.is_reverted && !before.is_reverted) log_revert(log, now);
  if (before.role == now.role && before.term == now.term && before.leader == now.leader) return;
  log_change(log, before, now);
  has_new_status = true;
  events.status_changed(now);
}

/// Called on ticks and not after every step, because it needs a lock and usually finds no change.
void Driver::Impl::publish_membership() {
  std::vector<NodeId> caught_up;
  if (replica.status().role == RoleName::kLeader) {
    caught_up = replica.membership().peers_of(options.self);
    std::erase_if(caught_up, [this](NodeId peer) { return !replica.is_caught_up(peer); });
  }
  bool changed = false;
  {
    std::lock_guard lock(status_mutex);
    caught_up_peers = std::move(caught_up);
    disk_delays = replica.disk_delays();
    changed = membership != replica.membership();
    if (changed) membership = replica.membership();
  }
  if (!changed) return;
  log_event(log, LogLevel::kInfo, "membership-changed", log_fields(replica.membership()));
  events.membership_changed(replica.membership());
}

void Driver::Impl::run_log() {
  const auto wait_for_jobs = [&] {
    if (stored_commit >= last_written) return log_jobs.pop_all(taken_jobs);
    return log_jobs.pop_all_until(taken_jobs, Clock::now() + kCommitDelay);
  };
  ReplicaInput last;
  while (wait_for_jobs()) {
    read_and_write();
    report_writes();
    if (!taken_writes.empty()) last.persisted = taken_writes.back().sequence;
  }
  // The raft thread has ended, and all its writes are durable, including the entries that were applied early.
  const SharedState& shared = replica.core().shared();
  store_commit(applier.applied(),
               shared.has_unwritten_progress ? std::optional(shared.stored) : std::nullopt);
  // It may not have learned that, nor that the log has accepted a snapshot. Unless that is installed, a
  // program's own sink may remove it, and no state fits the log any more.
  if (!last.persisted || failed.load(std::memory_order_relaxed)) return;
  const auto accepted = replica.step(std::move(last)).install;
  if (write_behind != nullptr) write_behind->set_log(replica.logged(), false);
  if (accepted && !apply_items.push(InstallState{*accepted}))
    fail_stop({ErrorCode::kLimit, "log thread", "the queue to the state machine is full"});
}

void Driver::Impl::store_commit(Index committed_in_log, std::optional<StoredProgress> progress) {
  if ((committed_in_log <= stored_commit && !progress) || failed.load(std::memory_order_relaxed)) return;
  stored_commit = std::max(stored_commit, committed_in_log);
  const LogBatch batch{.commit = stored_commit, .commit_alone = true, .stored = std::move(progress)};
  if (const auto written = parts.log->append(batch); !written) fail_stop(written.error());
}

/// Reads first, because a later write may remove the entries. A read needs none of the earlier writes, since
/// it only asks for durable entries.
void Driver::Impl::read_and_write() {
  taken_writes.clear();
  if (taken_jobs.empty())
    return store_commit(
        std::min(applier.applied(), write_behind ? write_behind->logged() : Index(UINT64_MAX)));
  for (LogJob& job : taken_jobs) {
    if (failed.load(std::memory_order_relaxed)) return;
    if (const auto* const read = std::get_if<LogReadRequest>(&job)) {
      auto entries = parts.log->read(read->first, read->last, read->bytes_max);
      if (!entries) return fail_stop(entries.error());
      inbox->add([&](ReplicaInput& input) { input.entries_read.push_back({*read, std::move(*entries)}); });
    } else {
      taken_writes.push_back(std::move(std::get<Persist>(job)));
    }
  }
  if (!taken_writes.empty()) write();
}

void Driver::Impl::write() {
  for (const Persist& one : taken_writes) {
    if (!one.entries.empty()) last_written = one.entries.back().index;
    // Without these, the write only compacts the log, which does not store the commit index.
    if (one.hard_state || one.stored || !one.entries.empty()) stored_commit = one.commit;
  }
  if (const auto written = write_log(*parts.log, taken_writes); !written) fail_stop(written.error());
}

void Driver::Impl::report_writes() {
  if (taken_writes.empty() || failed.load(std::memory_order_relaxed)) return;
  synced_batches.fetch_add(1, std::memory_order_relaxed);
  const DelayedWakeups wakeups;
  inbox->add([&](ReplicaInput& input) { input.persisted = taken_writes.back().sequence; });
  DelayedWakeups::lend_thread();
}

void Driver::Impl::run_apply() {
  std::vector<ApplyItem> items;
  BackgroundWork background = BackgroundWork::kMore;
  Clock::time_point sliced;  // the end of the last slice of background work
  Clock::duration rest{};
  const auto wait_for_items = [&] {
    if (background == BackgroundWork::kNone) return apply_items.pop_all(items);
    if (background == BackgroundWork::kBlocked)
      return apply_items.pop_all_until(items, Clock::now() + kBlockedWorkInterval);
    return apply_items.pop_all_until(items, items.empty() ? Clock::time_point() : sliced + rest);
  };
  while (wait_for_items()) {
    const Clock::time_point began = Clock::now();
    background = apply(items);
    const Clock::time_point now = Clock::now();
    if (items.empty()) sliced = now;
    rest = items.empty() ? kRestPerSlice * (now - began) : rest + (kRestPerBatch * (now - began));
    rest = std::min<Clock::duration>(rest, kBackgroundRestMax);
  }
}

BackgroundWork Driver::Impl::apply(std::vector<ApplyItem>& items) {
  if (failed.load(std::memory_order_relaxed)) return BackgroundWork::kNone;
  const auto remaining = [&]() -> Result<BackgroundWork> {
    if (items.empty()) return parts.machine->background_work();
    RETURN_IF_ERROR(applier.process(items));
    return BackgroundWork::kMore;
  }();
  if (!remaining) {
    fail_stop(remaining.error());
  } else if (const auto synced = applier.continue_sync(); !synced) {
    fail_stop(synced.error());
  }
  applier.serve_reads(events.reads_ready);
  return remaining.value_or(BackgroundWork::kNone);
}

void Driver::Impl::run_write_behind() {
  while (write_behind->await_work() && !failed.load(std::memory_order_relaxed)) write_waiting();
}

void Driver::Impl::write_waiting() {
  if (const auto written = write_behind->work(); !written) fail_stop(written.error());
}

void Driver::Impl::run_snapshots() {
  for (std::vector<StateJob> jobs; snapshot_jobs.pop_all(jobs);) run_jobs(jobs);
}

void Driver::Impl::run_jobs(std::vector<StateJob>& jobs) {
  for (StateJob& job : jobs) {
    if (failed.load(std::memory_order_relaxed)) break;
    auto* const for_snapshot = std::get_if<SnapshotJob>(&job);
    for_snapshot != nullptr ? run_job(std::move(*for_snapshot)) : sync_state();
  }
}

void Driver::Impl::sync_state() {
  const Index applied = stored();  // first, because later entries may miss the sync
  if (const auto synced = parts.machine->sync(); !synced) return fail_stop(synced.error());
  inbox->add([&](ReplicaInput& input) { input.synced = applied; });
}

void Driver::Impl::run_job(SnapshotJob job) {
  const bool opens_sink = std::holds_alternative<OpenSink>(job);
  auto result = snapshot_worker.run(std::move(job));
  if (!result) return;
  const auto* stored = std::get_if<ChunksStored>(&*result);
  if (opens_sink && stored != nullptr && stored->next > 0)
    log_event(log, LogLevel::kInfo, "snapshot-continued", {{"chunks", std::to_string(stored->next)}});
  if (const auto* failure = std::get_if<JobFailed>(&*result)) {
    log_event(log, LogLevel::kWarning, failure->sending ? "snapshot-send-failed" : "snapshot-receive-failed",
              {{"error", failure->error.text()}});
    // A disk error stops the whole member. Otherwise it might go unnoticed for a long time, because a
    // member that is being sent a snapshot writes nothing else.
    const ErrorCode code = failure->error.code;
    if (code == ErrorCode::kIo || (code == ErrorCode::kNoSpace && !is_postponed(failure->error)))
      fail_stop(failure->error);
  }
  inbox->add([&](ReplicaInput& input) { input.snapshots.push_back(std::move(*result)); });
}

void Driver::Impl::fail_stop(const Error& error) {
  if (failed.exchange(true)) return;
  const char* const action = error.code == ErrorCode::kCorruption
                                 ? "this member stops, unless it can repair itself"
                                 : "this member stops";
  log_event(log, LogLevel::kError, "fatal-error",
            {{"code", std::string(name(error.code))}, {"error", error.text()}, {"action", action}});
  events.failed(error);
}

}  // namespace raft
