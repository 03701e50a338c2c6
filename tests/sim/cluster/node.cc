#include "tests/sim/cluster/node.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "libkv/auth/auth_table.h"
#include "libkv/machine/state_directory.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/base/check.h"
#include "libraft/core/describe.h"
#include "tests/sim/cluster/checked_log.h"

namespace sim {
namespace {

constexpr std::uint64_t kNodeRandomStream = 100;
constexpr std::uint64_t kNodeWatchRandomStream = 10000;
constexpr std::uint64_t kNodeSettingsRandomStream = 20000;
constexpr std::size_t kValueCacheBytes = 4096;
constexpr std::uint64_t kPriorities = 3;
constexpr Micros kClockDifference = 300 * kMillisecond;

std::chrono::milliseconds milliseconds_of(Micros time) {
  return std::chrono::milliseconds(time / kMillisecond);
}

}  // namespace

std::string name_of(raft::NodeId id) {
  return "n" + std::to_string(id.value());
}

std::vector<std::string> peer_urls_of(raft::NodeId id) {
  return {"http://" + name_of(id) + ":2380"};
}

Node::Node(raft::NodeId self, std::uint64_t cluster_id, std::vector<kv::MemberInfo> founders,
           std::shared_ptr<raft::testing::FaultEnv> disk, const SimContext& context,
           std::function<void()> on_stopped)
    : self_(self),
      cluster_id_(cluster_id),
      founders_(std::move(founders)),
      context_(context),
      on_stopped_(std::move(on_stopped)),
      random_(context.options.seed, kNodeRandomStream + self.value()),
      watch_random_(context.options.seed, kNodeWatchRandomStream + self.value()),
      clock_(context.queue, self.value() % 10 * kClockDifference),
      disk_(std::move(disk)) {}

Node::~Node() {
  shut_down();
}

/// Opens the data directory in the same order as libkv/member/member.cc.
raft::Result<void> Node::open() {
  const kv::Identity identity{.cluster = cluster_id_, .member = self_.value()};
  if (directory_.state() == kv::DataDirectory::State::kEmpty) RETURN_IF_ERROR(directory_.begin_first_start());
  RETURN_IF_ERROR(directory_.claim(identity));
  RETURN_IF_ERROR(directory_.check_log(identity));
  const raft::EntryId first =
      founders_.empty() ? raft::EntryId{} : raft::EntryId{raft::Index(1), raft::Term(1)};
  env_ = std::make_unique<raft::FailStopEnv>(disk_.get());
  ASSIGN_OR_RETURN(
      auto log,
      raft::open_log_store(
          {.env = env_.get(),
           .path = directory_.log(),
           .first_base = first,
           .file_bytes = context_.options.wal_file_bytes,
           .may_store_commit = [this] { return context_.options.log_stores_commit; },
           .may_use_segments =
               [this] { return machine_ && machine_->command_version() >= kv::kSegmentsVersion; }}));
  log_ = std::make_unique<CheckedLog>(std::move(log), self_, context_.raft, context_.coverage);
  disk_->run_background();
  RETURN_IF_ERROR(directory_.end_first_start());
  RETURN_IF_ERROR(directory_.record_log(identity));
  kv::KvStateMachineOptions state{.env = env_.get(),
                                  .path = directory_.states(),
                                  .members = founders_,
                                  .value_cache_bytes = kValueCacheBytes,
                                  .cluster_id = cluster_id_,
                                  .log_base = log_->initial_state().base.index,
                                  .first = first,
                                  .sessions = context_.options.sessions};
  state.observer.receiving = [this](std::uint64_t bytes) { receiving_ = bytes > 0; };
  ASSIGN_OR_RETURN(machine_, kv::KvStateMachine::open(state));
  disk_->run_background();
  kv::ReplicaServerEvents events;
  events.failed = [this](const raft::Error& error) { failure_ = error; };
  events.peers_changed = [this](const std::vector<kv::MemberInfo>& peers) {
    known_peers_.emplace();
    for (const kv::MemberInfo& peer : peers) known_peers_->insert(peer.id);
  };
  const kv::ReplicaServerParts parts{
      .log = log_.get(), .machine = machine_.get(), .transport = this, .waiter = this, .runner = this};
  raft::LogSink sink =
      raft::event_sink([this](raft::LogLevel, std::string_view event, const raft::LogFields& fields) {
        on_log_event(event, fields);
      });
  ASSIGN_OR_RETURN(server_,
                   kv::ReplicaServer::start(draw_options(), parts, std::move(sink), std::move(events)));
  return {};
}

kv::ReplicaServerOptions Node::draw_options() {
  const SimOptions& all = context_.options;
  kv::ReplicaServerOptions options;
  options.cluster_id = cluster_id_;
  options.replica = all.replica;
  options.replica.self = self_;
  options.replica.seed = random_.next();
  options.replica.tick = milliseconds_of(all.tick);
  if (all.priorities)
    options.replica.core.election_priority = static_cast<std::uint8_t>(self_.value() % kPriorities);
  if (all.mixed_settings) {
    Random own(all.seed, kNodeSettingsRandomStream + self_.value());
    options.replica.core.lease_reads = own.percent(50);
    options.replica.core.election_ticks +=
        static_cast<std::uint32_t>(own.below(all.replica.core.election_ticks));
  }
  options.request_timeout = milliseconds_of(all.request_timeout());
  options.leases.checkpoint_interval = std::chrono::seconds(all.load.lease_checkpoints / kSecond);
  options.watch_progress_interval = std::chrono::milliseconds(watch_random_.between(100, 5000));
  // No two processes of a simulation use the same numbers.
  options.first_sequence = random_.next() >> 1U;
  options.supported_version = all.command_version;
  return options;
}

void Node::on_started(Stages stages) {
  stages_ = std::move(stages);
  driver_.emplace(*stages_.driver);
}

void Node::on_log_event(std::string_view event, const raft::LogFields& fields) {
  context_.trace.note(context_.queue.now(), "log", self_.value(), 0, 0,
                      [&] { return raft::log_line(event, fields); });
  if (event == "snapshot-continued") context_.coverage.hit(CoverageEvent::kSnapshotContinued);
  if (event == "peer-lost-entries") context_.raft.check_loss(self_, fields.front().value);
  if (event.starts_with("state-diverged"))
    context_.verdict.fail("member " + describe(self_) + ": false alarm: " + raft::log_line(event, fields));
}

void Node::start() {
  clock_.activate();
  paused_until_ = 0;
  if (const auto opened = open(); !opened) failure_ = opened.error();
  if (survives()) begin_running();
}

bool Node::start_unless_refused() {
  clock_.activate();
  paused_until_ = 0;
  if (!open()) {
    crash(false);
    return false;
  }
  begin_running();
  return true;
}

void Node::begin_running() {
  context_.raft.check_opened_log(self_, log_->initial_state());
  context_.kv.check_state(self_, machine_->applied(), machine_->view());
  check_state_hashes();
  if (opened_before_ && machine_->applied().index < log_->initial_state().last)
    context_.coverage.hit(CoverageEvent::kStateBehindLog);
  opened_before_ = true;
  context_.trace.note(context_.queue.now(), "start", self_.value(), log_->initial_state().last.value(),
                      machine_->applied().index.value(), [&] { return describe(status()); });
  context_.network.listen(self_);
  schedule_tick();
}

void Node::shut_down() {
  clock_.activate();
  disk_->cut_power(0);
  if (running()) context_.coverage.hit(CoverageEvent::kWriteRepeated, server_->status().proposals_repeated);
  ++incarnation_;  // the clients get no responses
  streams_.clear();
  server_.reset();
  driver_.reset();
  machine_.reset();
  log_.reset();
  disk_->run_background();
  env_.reset();
  failure_.reset();
  known_peers_.reset();
  due_ = {};
  ++incarnation_;  // nothing that was scheduled meanwhile runs
}

void Node::stop(const char* how, std::uint64_t kind) {
  if (receiving_ && running()) context_.coverage.hit(CoverageEvent::kSnapshotInterrupted);
  context_.coverage.hit(CoverageEvent::kCrash);
  context_.trace.note(context_.queue.now(), "crash", self_.value(), kind, disk_->steps(),
                      [&] { return how; });
  shut_down();
}

void Node::crash_without_end_of_state() {
  stop("power, without the end of the state", 2);
  disk_->power_on(raft::testing::Loss::kEverything, random_.generator());
  on_stopped_();
}

Node::DiskCopy Node::copy_disk() const {
  return {.files = disk_->image(),
          .hard_state = context_.raft.durable_hard_state(self_),
          .configuration = core().shared().configurations.newest().index};
}

void Node::crash_and_restore(const DiskCopy& copy) {
  stop("and forgets what it has written", 3);
  disk_->restart_process();
  disk_->restore(copy.files);
  context_.raft.replace_disk(self_);
  on_stopped_();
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
  raft::FailStopEnv env(disk_.get());
  {
    kv::StateSink sink(
        {.env = &env, .path = kv::state_path(directory_.states(), last.index), .cluster_id = cluster_id_});
    for (const std::string& bytes : pieces) RAFT_CHECK(sink.write(bytes));
    RAFT_CHECK(sink.finish());
    sink.take().reset();
  }
  CheckedLog log(*raft::open_log_store({.env = &env, .path = directory_.log()}), self_, context_.raft,
                 context_.coverage);
  RAFT_CHECK(log.truncate_prefix(last));
}

void Node::crash(bool power_loss) {
  stop(power_loss ? "power" : "process", power_loss ? 1 : 0);
  if (power_loss) {
    if (disk_->power_on(random_.generator())) context_.coverage.hit(CoverageEvent::kUnsyncedBytesLost);
  } else {
    disk_->restart_process();
  }
  on_stopped_();
}

bool Node::survives() {
  disk_->run_background();
  if (disk_->power_is_off()) {
    context_.coverage.hit(CoverageEvent::kCrashInDiskCall);
    if (!running()) context_.coverage.hit(CoverageEvent::kCrashInRecovery);
    crash(true);
    return false;
  }
  if (!failure_) return true;
  if (!disk_->fault_happened()) {
    context_.verdict.fail("member " + describe(self_) +
                          ": stopped, although its disk had no fault: " + failure_->text());
  }
  crash(random_.percent(70));
  return false;
}

/// A process that crashes does not answer the requests that wait in it.
template <class Done>
Done Node::unless_stopped(Done done) {
  return [this, incarnation = incarnation_, answer = std::move(done)](auto result) {
    if (incarnation == incarnation_) answer(std::move(result));
  };
}

void Node::pause(Micros duration) {
  paused_until_ = context_.queue.now() + duration;
}

void Node::receive(raft::NodeId from, std::vector<raft::Message> messages) {
  if (!running()) return;
  when_awake([this, from, received = std::move(messages)]() mutable {
    server_->receive(from, std::move(received));
  });
}

void Node::disconnected(raft::NodeId peer) {
  if (running()) when_awake([this, peer] { server_->disconnected(peer); });
}

void Node::send(raft::NodeId to, std::vector<raft::Message> messages) {
  if (!running() || (known_peers_ && !known_peers_->contains(to))) return;
  for (const raft::Message& message : messages) {
    context_.raft.check_message(self_, to, message);
    context_.trace.note(context_.queue.now(), "send", self_.value(), to.value(), message.index(),
                        [&] { return "to " + describe(to) + " " + describe(message); });
  }
  context_.network.send(self_, to, std::move(messages));
}

bool Node::connected(raft::NodeId peer) const {
  return (!known_peers_ || known_peers_->contains(peer)) && context_.network.is_connected(self_, peer);
}

void Node::write(kv::Operation operation, const kv::WriteOptions& options, kv::WriteDone done,
                 std::optional<std::uint64_t> number) {
  when_awake([this, options, number, op = std::move(operation), answer = unless_stopped(std::move(done))] {
    const std::uint64_t sequence = stages_.next_sequence();
    server_->write(op, answer, options);
    if (number && stages_.next_sequence() != sequence) context_.kv.record_proposal(*number, sequence);
  });
}

void Node::change_members(kv::Operation operation, kv::WriteDone done) {
  when_awake([this, op = std::move(operation), answer = unless_stopped(std::move(done))] {
    server_->change_members(op, answer, as_root());
  });
}

void Node::replace_lost_member(raft::NodeId lost, std::uint64_t nonce) {
  when_awake([this, lost, nonce] { server_->replace_lost_member(lost, nonce); });
}

void Node::read(kv::ReadDone done) {
  when_awake([this, answer = unless_stopped(std::move(done))] { server_->read(answer); });
}

void Node::keep_alive(std::int64_t lease, kv::LeaseDone done) {
  when_awake([this, lease, answer = unless_stopped(std::move(done))] { server_->keep_alive(lease, answer); });
}

void Node::transfer(std::optional<raft::NodeId> target) {
  when_awake([this, target] { stages_.driver->transfer_leadership(target); });
}

std::optional<kv::Principal> Node::principal_of(const std::string& user) const {
  if (!machine_->auth_enabled()) return std::nullopt;
  return kv::Principal{.user = user, .revision = machine_->auth()->revision()};
}

}  // namespace sim
