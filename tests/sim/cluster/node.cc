#include "tests/sim/cluster/node.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "libkv/auth/auth_table.h"
#include "libkv/machine/command_version.h"
#include "libkv/machine/state_directory.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/base/check.h"
#include "libraft/core/describe.h"
#include "tests/sim/cluster/checked_log.h"

namespace sim {
namespace {

constexpr std::uint64_t kNodeRandomStream = 100;
constexpr std::uint64_t kNodeWatchRandomStream = 10000;
constexpr const char* kLogPath = "/wal";
constexpr const char* kStatePath = "/snap";
constexpr std::size_t kValueCacheBytes = 4096;
constexpr std::uint64_t kPriorities = 3;
/// As in the driver. After a pause, more ticks than this would only cause needless elections.
constexpr std::uint32_t kTicksAtOnceMax = 3;
/// The longest time between an input and the step that handles it.
constexpr Micros kStepDelayMax = 100;
constexpr Micros kWallTimeAtStart = 1'700'000'000 * kSecond;
constexpr Micros kClockDifference = 300 * kMillisecond;

std::vector<kv::MemberInfo> initial_members(const std::vector<raft::NodeId>& ids) {
  std::vector<kv::MemberInfo> members;
  for (const raft::NodeId id : ids) {
    members.push_back(
        {.id = id, .name = "", .peer_urls = peer_urls_of(id), .client_urls = {}, .learner = false});
  }
  return members;
}

}  // namespace

std::vector<std::string> peer_urls_of(raft::NodeId id) {
  return {"http://n" + std::to_string(id.value())};
}

Node::Node(raft::NodeId self, std::uint64_t cluster_id, std::vector<raft::NodeId> founders,
           const SimContext& context, NodeCallbacks callbacks)
    : self_(self),
      cluster_id_(cluster_id),
      founders_(std::move(founders)),
      context_(context),
      callbacks_(std::move(callbacks)),
      random_(context.options.seed, kNodeRandomStream + self.value()),
      watch_random_(context.options.seed, kNodeWatchRandomStream + self.value()) {}

Node::~Node() {
  shut_down();
}

raft::Result<void> Node::open() {
  const raft::EntryId first =
      founders_.empty() ? raft::EntryId{} : raft::EntryId{raft::Index(1), raft::Term(1)};
  env_ = std::make_unique<raft::FailStopEnv>(&disk_);
  ASSIGN_OR_RETURN(
      auto log,
      raft::open_log_store({.env = env_.get(),
                            .path = kLogPath,
                            .first_base = first,
                            .file_bytes = context_.options.wal_file_bytes,
                            .may_store_commit = [this] { return context_.options.log_stores_commit; }}));
  log_ = std::make_unique<CheckedLog>(std::move(log), self_, context_.raft, context_.coverage);
  disk_.run_background();
  ASSIGN_OR_RETURN(machine_, kv::KvStateMachine::open({.env = env_.get(),
                                                       .path = kStatePath,
                                                       .members = initial_members(founders_),
                                                       .value_cache_bytes = kValueCacheBytes,
                                                       .cluster_id = cluster_id_,
                                                       .log_base = log_->initial_state().base.index,
                                                       .first = first,
                                                       .sessions = context_.options.sessions}));
  disk_.run_background();
  raft::ReplicaOptions options = context_.options.replica;
  options.self = self_;
  if (context_.options.priorities)
    options.core.election_priority = static_cast<std::uint8_t>(self_.value() % kPriorities);
  options.seed = random_.next();
  ASSIGN_OR_RETURN(raft::Replica replica,
                   raft::Replica::create(options, *log_, {machine_->applied(), machine_->configuration()}));
  replica_ = std::make_unique<raft::Replica>(std::move(replica));
  known_peers_.reset();
  directory_.emplace(self_, [this](const std::vector<kv::MemberInfo>& peers) {
    known_peers_.emplace();
    for (const kv::MemberInfo& peer : peers) known_peers_->insert(peer.id);
  });
  directory_->configured(replica_->membership());
  update_peers();
  keeper_.emplace(kv::LeaseTimerOptions{
      .election_timeout = std::chrono::milliseconds(context_.options.election_timeout() / kMillisecond),
      .checkpoint_interval = std::chrono::seconds(context_.options.load.lease_checkpoints / kSecond)});
  leader_term_ = {};
  proposed_ = {};
  open_watches();
  raft::StateMachine& state_machine = *this;
  snapshot_worker_ = std::make_unique<raft::SnapshotWorker>(state_machine);
  applier_ = std::make_unique<raft::Applier>(
      state_machine, *snapshot_worker_,
      raft::Applier::Events{
          .reads_ready = [this](std::span<const std::uint64_t> tickets) { answer_reads(tickets); },
          .synced = [this](raft::Index upto) { input_.synced = upto; }},
      [](raft::LogLevel, std::string_view) {});
  return {};
}

void Node::start() {
  ++incarnation_;
  input_ = {};
  missed_ticks_ = 0;
  paused_until_ = 0;
  const auto opened = open();
  if (!survives(opened)) return;
  context_.raft.check_opened_log(self_, log_->initial_state());
  context_.kv.check_state(self_, machine_->applied(), machine_->view());
  check_state_hashes();
  if (opened_before_ && machine_->applied().index < log_->initial_state().last)
    context_.coverage.hit(CoverageEvent::kStateBehindLog);
  opened_before_ = true;
  context_.trace.note(context_.queue.now(), "start", self_.value(), log_->initial_state().last.value(),
                      machine_->applied().index.value(), [&] { return describe(replica_->status()); });
  schedule(context_.options.tick, [this] { tick(); });
}

void Node::shut_down() {
  disk_.cut_power(0);
  applier_.reset();
  snapshot_worker_.reset();
  replica_.reset();
  keeper_.reset();
  hub_.reset();
  directory_.reset();
  keep_alive_requests_.clear();
  machine_.reset();
  log_.reset();
  disk_.run_background();
  env_.reset();
  writes_.clear();
  applies_.clear();
  jobs_.clear();
  watches_due_ = step_due_ = writing_ = applying_ = running_jobs_ = background_due_ = receiving_ = false;
  ++incarnation_;
}

void Node::stop(const char* how, std::uint64_t kind) {
  if (receiving_ && running()) context_.coverage.hit(CoverageEvent::kSnapshotInterrupted);
  context_.coverage.hit(CoverageEvent::kCrash);
  context_.trace.note(context_.queue.now(), "crash", self_.value(), kind, disk_.steps(), [&] { return how; });
  shut_down();
}

void Node::crash_without_end_of_state() {
  stop("power, without the end of the state", 2);
  disk_.power_on(raft::testing::Loss::kEverything, random_.generator());
  callbacks_.on_node_stopped(self_);
}

Node::DiskCopy Node::copy_disk() const {
  return {.files = disk_.image(),
          .hard_state = context_.raft.durable_hard_state(self_),
          .configuration = core().shared().configurations.newest().index};
}

void Node::crash_and_restore(const DiskCopy& copy) {
  stop("and forgets what it has written", 3);
  disk_.restart_process();
  disk_.restore(copy.files);
  context_.raft.replace_disk(self_);
  callbacks_.on_node_stopped(self_);
}

void Node::take_state_of(const Node& other) {
  // If a disk fault prevents the other member from sending its state, this one keeps its own.
  const auto source = other.machine().open_snapshot();
  if (!source) return;
  std::vector<std::string> pieces;
  do {
    auto bytes = (*source)->read(kValueCacheBytes);
    if (!bytes) return;
    pieces.push_back(std::move(*bytes));
  } while (!pieces.back().empty());
  const raft::EntryId last = (*source)->info().last;
  raft::FailStopEnv env(&disk_);
  {
    kv::StateSink sink(
        {.env = &env, .path = kv::state_path(kStatePath, last.index), .cluster_id = cluster_id_});
    for (const std::string& bytes : pieces) RAFT_CHECK(sink.write(bytes));
    RAFT_CHECK(sink.finish());
    sink.take().reset();
  }
  CheckedLog log(*raft::open_log_store({.env = &env, .path = kLogPath}), self_, context_.raft,
                 context_.coverage);
  RAFT_CHECK(log.truncate_prefix(last));
}

void Node::crash(bool power_loss) {
  stop(power_loss ? "power" : "process", power_loss ? 1 : 0);
  if (power_loss) {
    if (disk_.power_on(random_.generator())) context_.coverage.hit(CoverageEvent::kUnsyncedBytesLost);
  } else {
    disk_.restart_process();
  }
  callbacks_.on_node_stopped(self_);
}

bool Node::survives(const raft::Result<void>& result) {
  disk_.run_background();
  if (disk_.power_is_off()) {
    context_.coverage.hit(CoverageEvent::kCrashInDiskCall);
    if (!running()) context_.coverage.hit(CoverageEvent::kCrashInRecovery);
    crash(true);
    return false;
  }
  if (result) return true;
  if (!disk_.fault_happened()) {
    context_.verdict.fail("member " + describe(self_) +
                          ": stopped, although its disk had no fault: " + result.error().text());
  }
  crash(random_.percent(70));
  return false;
}

/// Runs `what` after `delay`, or when the member's pause has ended. Does nothing if the member has stopped or
/// restarted by then.
void Node::schedule(Micros delay, std::function<void()> what) {
  context_.queue.after(delay, [this, incarnation = incarnation_, act = std::move(what)] {
    if (incarnation != incarnation_) return;
    if (context_.queue.now() < paused_until_) {
      schedule(paused_until_ - context_.queue.now(), act);
    } else {
      act();
    }
  });
}

void Node::pause(Micros duration) {
  paused_until_ = context_.queue.now() + duration;
  missed_ticks_ = static_cast<std::uint32_t>(duration / context_.options.tick);
}

void Node::schedule_step() {
  if (std::exchange(step_due_, true)) return;
  schedule(random_.below(kStepDelayMax), [this] {
    step_due_ = false;
    step();
  });
}

void Node::tick() {
  schedule(context_.options.tick * clock_permille_ / 1000, [this] { tick(); });
  ++input_.ticks;
  proposed_.expire(clock_time());
  step();
  tick_leases();
}

void Node::receive(raft::NodeId from, std::vector<raft::Message> messages) {
  if (!running()) return;
  // All members report their addresses to each other (libkv/server/membership/peer_url_announcer.h).
  if (known_peers_ && !known_peers_->contains(from)) directory_->set_reported_urls(from, {"http://reported"});
  input_.messages.emplace_back(from, std::move(messages));
  schedule_step();
}

void Node::disconnected(raft::NodeId peer) {
  if (!running()) return;
  input_.disconnected.push_back(peer);
  schedule_step();
}

void Node::propose(std::uint64_t number, const kv::Operation& operation,
                   const std::optional<kv::SessionTag>& session,
                   const std::optional<kv::Principal>& principal) {
  const bool has_term = context_.options.commands_have_terms;
  std::string command = kv::encode_command(self_, number, operation, session, principal,
                                           has_term ? std::optional<raft::Term>(0) : std::nullopt);
  const auto deadline = clock_time() + std::chrono::microseconds(context_.options.load.timeout);
  input_.proposals.push_back(has_term ? proposed_.add(number, std::move(command), deadline)
                                      : std::make_shared<const std::string>(std::move(command)));
  schedule_step();
}

void Node::read(std::uint64_t ticket) {
  input_.read_tickets.push_back(ticket);
  schedule_step();
}

void Node::transfer(std::optional<raft::NodeId> target) {
  input_.transfer = raft::TransferLeadership{target};
  schedule_step();
}

/// Returns the time of this member's clock, which differs from those of the others.
std::uint64_t Node::wall_time() const {
  return (kWallTimeAtStart + self_.value() * kClockDifference + context_.queue.now()) / kMillisecond;
}

void Node::step() {
  input_.applied = machine_->applied().index;
  if (const std::uint32_t missed = std::exchange(missed_ticks_, 0); missed > 0) {
    input_.paused = missed + input_.ticks > kTicksAtOnceMax;
    input_.ticks = std::min(missed + input_.ticks, kTicksAtOnceMax);
  }
  if (input_.ticks > 0) {
    input_.target =
        raft::SetMembershipTarget{.target = machine_->membership_target(), .applied = *input_.applied};
  }
  if (machine_->command_version() >= kv::kEntryTimeVersion) input_.wall_time = wall_time();
  const RaftChecks::CoreState before{replica_->status(), replica_->membership(), *input_.applied};
  auto work = replica_->step(std::exchange(input_, {}));
  if (!work) {
    survives(raft::fail(work.error()));
    return;
  }
  if (!survives({})) return;
  context_.raft.check_step(self_, before, replica_->core());
  if (before.membership != replica_->membership()) directory_->configured(replica_->membership());
  check_addresses();
  const raft::CoreStatus after = replica_->status();
  proposed_.enter(after.term);
  context_.trace.note(
      context_.queue.now(), "step", self_.value(), after.commit.value(), after.last.index.value(), [&] {
        return describe(after) +
               (before.membership == replica_->membership() ? "" : " " + describe(replica_->membership()));
      });
  update_lease_keeper();
  carry_out(std::move(*work));
  if (running() && replica_->has_more_work()) schedule_step();
}

/// Takes the addresses of the other members from the state, as MembershipManager does.
void Node::update_peers() {
  directory_->update({.members = machine_->peers(),
                      .configuration = machine_->configuration().members,
                      .removed = machine_->was_removed(self_),
                      .removed_members = machine_->removed_members()});
}

/// Checks that a member can reach its whole configuration once it has applied the entries that it knows to be
/// committed. Otherwise a majority could be running without ever electing a leader.
void Node::check_addresses() {
  if (!context_.options.log_stores_commit || !known_peers_) return;
  if (machine_->applied().index < replica_->status().commit) return;
  for (const raft::NodeId peer : replica_->membership().peers_of(self_)) {
    if (known_peers_->contains(peer)) continue;
    context_.verdict.fail("member " + describe(self_) + ": does not know the address of member " +
                          describe(peer));
  }
}

void Node::send(raft::NodeId to, std::vector<raft::Message> messages) {
  if (known_peers_ && !known_peers_->contains(to)) return;
  for (const raft::Message& message : messages) {
    context_.raft.check_message(self_, to, message);
    context_.trace.note(context_.queue.now(), "send", self_.value(), to.value(), message.index(),
                        [&] { return "to " + describe(to) + " " + describe(message); });
  }
  context_.network.send(self_, to, std::move(messages));
}

void Node::carry_out(raft::ReplicaWork work) {
  for (const raft::LostEntries& lost : work.lost_entries) context_.raft.check_loss(self_, lost);
  for (auto& [to, messages] : work.outgoing) send(to, std::move(messages));
  if (work.persist) writes_.push_back(std::move(*work.persist));
  if (work.install) applies_.emplace_back(raft::InstallState{*work.install});
  if (!work.apply.empty()) applies_.emplace_back(std::move(work.apply));
  if (work.sync) applies_.emplace_back(raft::SyncState{});
  for (raft::SnapshotJob& job : work.jobs) {
    if (std::holds_alternative<raft::OpenSink>(job)) receiving_ = true;
    if (std::holds_alternative<raft::DropSink>(job)) receiving_ = false;
    jobs_.push_back(std::move(job));
  }
  const raft::Index done = machine_->applied().index;
  for (raft::ReadyReads& reads : work.reads) {
    if (reads.index <= done) {
      answer_reads(reads.tickets);
    } else {
      applies_.emplace_back(std::move(reads));
    }
  }
  begin_write();
  begin_apply();
  begin_snapshot_jobs();
}

std::optional<kv::Principal> Node::principal_of(const std::string& user) const {
  if (!machine_->auth_enabled()) return std::nullopt;
  return kv::Principal{.user = user, .revision = machine_->auth()->revision()};
}

}  // namespace sim
