#include "tests/sim/cluster/node.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "libkv/auth/auth_table.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/base/check.h"
#include "libraft/core/describe.h"
#include "libraft/disk/fail_stop_env.h"
#include "tests/sim/cluster/server.h"

namespace sim {
namespace {

constexpr std::uint64_t kNodeRandomStream = 100;
constexpr std::uint64_t kNodeWatchRandomStream = 10000;
constexpr std::size_t kSnapshotPieceBytes = 4096;

}  // namespace

std::string name_of(raft::NodeId id) {
  return "n" + std::to_string(id.value());
}

std::vector<std::string> peer_urls_of(raft::NodeId id) {
  return {"http://" + name_of(id) + ":2380"};
}

kv::CallAttempt attempt_of(Micros deadline) {
  return {.deadline = std::chrono::steady_clock::time_point(std::chrono::microseconds(deadline))};
}

Node::Node(raft::NodeId self, Server& host, std::function<void()> on_stopped)
    : self_(self),
      host_(host),
      context_(host.context()),
      on_stopped_(std::move(on_stopped)),
      random_(context_.options.seed, kNodeRandomStream + self.value()),
      watch_random_(context_.options.seed, kNodeWatchRandomStream + self.value()),
      clock_(host.clock()) {}

raft::testing::FaultEnv& Node::disk() const {
  return host_.disk();
}

bool Node::is_receiving_snapshot() const {
  return host_.participant()->storage().received_bytes() > 0;
}

bool Node::knows_address_of(raft::NodeId peer) const {
  return host_.port()->knows_address_of(peer);
}

void Node::attach(kv::ReplicaServerParts& parts) {
  parts.log = &log_.emplace(*parts.log, self_, context_.raft, context_.coverage);
  parts.runner = this;
  machine_ = parts.machine;
  applied_version_ = machine_->command_version();
  applied_term_ = machine_->applied().term;
  last_applied_ = context_.tree.find(*machine_);
}

void Node::on_started(Stages stages) {
  stages_ = std::move(stages);
  driver_.emplace(*stages_.driver);
}

void Node::begin_running() {
  server_ = &host_.participant()->server();
  context_.raft.check_opened_log(self_, log_->initial_state());
  context_.kv.check_state(self_, machine_->applied(), machine_->view());
  check_state_hashes();
  if (opened_before_ && machine_->applied().index < log_->initial_state().last)
    context_.coverage.hit(CoverageEvent::kStateBehindLog);
  opened_before_ = true;
  context_.trace.note(context_.queue.now(), "start", self_.value(), log_->initial_state().last.value(),
                      machine_->applied().index.value(), [&] { return describe(status()); });
  context_.network.listen(host_.address());
  schedule_tick();
}

bool Node::serves() const {
  return host_.participant()->may_serve() && server_->has_state();
}

void Node::check_service() {
  const raft::Index least = std::max(raft::Index(1), log_->initial_state().commit);
  if (serves() && machine_->applied().index < least) {
    context_.verdict.fail_in_any_case("member " + describe(self_) + ": serves a state without entry " +
                                      std::to_string(least.value()));
  }
}

void Node::drop_clients() {
  if (running()) context_.coverage.hit(CoverageEvent::kWriteRepeated, server_->status().proposals_repeated);
  ++incarnation_;  // the clients get no responses
  streams_.clear();
  server_ = nullptr;
}

void Node::detach() {
  driver_.reset();
  machine_ = nullptr;
  log_.reset();
  heard_from_.clear();
  paused_until_ = 0;
  due_ = {};
  ++incarnation_;  // nothing that was scheduled meanwhile runs
}

void Node::stop(const char* how, std::uint64_t kind) {
  if (running() && is_receiving_snapshot()) context_.coverage.hit(CoverageEvent::kSnapshotInterrupted);
  if (running() && machine_->applied().index > status().durable)
    context_.coverage.hit(CoverageEvent::kCrashAheadOfLog);
  context_.coverage.hit(CoverageEvent::kCrash);
  context_.trace.note(context_.queue.now(), "crash", self_.value(), kind, disk().steps(),
                      [&] { return how; });
  host_.end_process();
}

void Node::crash_without_end_of_state() {
  stop("power, without the end of the state", 2);
  disk().power_on(raft::testing::Loss::kEverything, random_.generator());
  on_stopped_();
}

Node::DiskCopy Node::copy_disk() const {
  return {.files = disk().image(),
          .hard_state = context_.raft.durable_hard_state(self_),
          .configuration = core().shared().configurations.newest().index,
          .committed = context_.raft.highest_committed()};
}

void Node::crash_and_restore(const DiskCopy& copy, bool is_harmless) {
  stop("and forgets what it has written", 3);
  disk().restart_process();
  disk().restore(copy.files);
  committed_at_revert_ = context_.raft.highest_committed();
  if (!is_harmless) context_.raft.record_copy(copy.committed);
  is_harmless ? context_.raft.replace_disk(self_) : context_.raft.forget_promises(self_);
  on_stopped_();
}

bool Node::may_be_reverted() {
  if (committed_at_revert_ && running()) {
    const raft::CoreStatus now = status();
    if (!now.is_reverted && std::min(now.commit, now.durable) >= *committed_at_revert_ &&
        !core().shared().is_writing())
      committed_at_revert_.reset();
  }
  return committed_at_revert_.has_value();
}

void Node::take_state_of(const Node& other) {
  // If a disk fault prevents the other member from sending its state, this one keeps its own.
  const auto source = other.machine().open_snapshot();
  if (!source) return;
  std::vector<std::string> pieces;
  do {
    auto bytes = (*source)->read(kSnapshotPieceBytes);
    if (!bytes) return;
    pieces.push_back(std::move(*bytes));
  } while (!pieces.back().empty());
  const raft::EntryId last = (*source)->info().last;
  const kv::DataDirectory directory = host_.settings().directory();
  const std::uint64_t cluster = directory.identity()->cluster;
  raft::FailStopEnv env(&disk());
  {
    kv::StateSink sink(
        {.env = &env, .path = kv::state_path(directory.states(), last.index), .cluster_id = cluster});
    for (const std::string& bytes : pieces) RAFT_CHECK(sink.write(bytes));
    RAFT_CHECK(sink.finish());
    sink.take().reset();
  }
  const auto opened = raft::open_log_store({.env = &env, .path = directory.log()});
  CheckedLog log(**opened, self_, context_.raft, context_.coverage);
  RAFT_CHECK(log.truncate_prefix(last));
}

bool Node::sync_state() {
  disk().hold_faults(true);
  const bool is_synced = machine_->sync().has_value();
  disk().hold_faults(false);
  return is_synced;
}

void Node::crash(bool power_loss) {
  stop(power_loss ? "power" : "process", power_loss ? 1 : 0);
  if (power_loss) {
    if (disk().power_on(random_.generator())) context_.coverage.hit(CoverageEvent::kUnsyncedBytesLost);
  } else {
    disk().restart_process();
  }
  on_stopped_();
}

bool Node::survives() {
  raft::testing::FaultEnv::run_background();
  if (disk().power_is_off()) {
    context_.coverage.hit(CoverageEvent::kCrashInDiskCall);
    crash(true);
    return false;
  }
  const raft::Error* const failure = host_.participant()->failure();
  if (failure == nullptr) return true;
  const raft::Error error = *failure;
  const bool has_cause = disk().fault_happened();
  crash(random_.percent(70));
  if (!has_cause) host_.report(error);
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
    check_sender(from);
    for (const raft::Message& message : received) context_.raft.record_arrival(from, self_, message);
    server_->receive(from, std::move(received));
  });
}

void Node::disconnected(raft::NodeId peer) {
  if (running()) when_awake([this, peer] { server_->disconnected(peer); });
}

void Node::send(raft::NodeId address, raft::NodeId to, std::vector<raft::Message> messages) {
  if (!running()) return;
  for (const raft::Message& message : messages) {
    context_.raft.check_message(self_, to, message);
    context_.trace.note(context_.queue.now(), "send", self_.value(), to.value(), message.index(),
                        [&] { return "to " + describe(to) + " " + describe(message); });
  }
  context_.network.send(host_.address(), address, std::move(messages));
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

void Node::read(kv::ReadDone done) {
  when_awake([this, answer = unless_stopped(std::move(done))] {
    server_->may_read_at_once() ? answer(server_->local_view()) : server_->read(answer);
  });
}

void Node::keep_alive(std::int64_t lease, kv::LeaseDone done) {
  when_awake([this, lease, answer = unless_stopped(std::move(done))] { server_->keep_alive(lease, answer); });
}

std::function<void()> Node::later(std::function<void()> what, bool is_refusal) {
  return [this, incarnation = incarnation_, act = std::move(what), is_refusal] {
    if (incarnation != incarnation_) return;
    if (is_refusal) context_.coverage.hit(CoverageEvent::kSentElsewhere);
    schedule(0, act);
  };
}

void Node::admit(const kv::CallAttempt& attempt, std::function<void()> begin,
                 std::function<void()> send_elsewhere) {
  when_awake([this, attempt, admitted = later(std::move(begin), false),
              refused = later(std::move(send_elsewhere), true)] {
    server_->gate()->admit(attempt, admitted, refused);
  });
}

std::shared_ptr<kv::ServingGate::Wait> Node::while_waiting(const kv::CallAttempt& attempt,
                                                           kv::ServingGate::Need need,
                                                           std::function<void()> send_elsewhere) {
  return server_->gate()->while_waiting(attempt, need, later(std::move(send_elsewhere), true));
}

void Node::transfer(std::optional<raft::NodeId> target) {
  when_awake([this, target] { stages_.driver->transfer_leadership(target); });
}

std::optional<kv::Principal> Node::principal_of(const std::string& user) const {
  if (!machine_->auth_enabled()) return std::nullopt;
  return kv::Principal{.user = user, .revision = machine_->auth()->revision()};
}

}  // namespace sim
