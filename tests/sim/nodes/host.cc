#include "tests/sim/nodes/host.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <string_view>

#include "tests/sim/cluster/driver_stages.h"
#include "tests/sim/nodes/network.h"

namespace sim::nodes {
namespace {

constexpr Micros kWorkInterval = 10 * kMillisecond;
constexpr std::chrono::milliseconds kMaintenanceInterval{100};

}  // namespace

/// Its state is the sequence of all commands.
class Host::Process final : private raft::MemoryState, public raft::NodeParticipant {
 public:
  Process(Host& host, raft::NodeEnvironment environment)
      : NodeParticipant(host.options, *this, std::move(environment)), host_(host) {}
  ~Process() override { close({raft::ErrorCode::kCancelled, "process", "has ended"}); }

  using NodeParticipant::check_held_requests;
  using NodeParticipant::is_open;
  using NodeParticipant::list;

  /// Follows Participant::start(). Ends only with an error.
  raft::Result<void> run() {
    RETURN_IF_ERROR(open({}));
    for (; !must_restart(); host_.sleep(kMaintenanceInterval)) {
      host_.port->dial();
      RETURN_IF_ERROR(maintain());
    }
    return raft::fail(raft::ErrorCode::kMismatch, "node", "was replaced");
  }

  Record& record() { return host_.world().clusters[list().cluster]; }

  void write() {
    std::vector<std::uint64_t>& proposers = host_.world().proposers;
    proposers.push_back(number_);
    propose_command(text_of(proposers.size() - 1), checked(proposers.size() - 1));
  }

  /// Returns the handler for the result of a request that begins now: a read, or this command.
  raft::Node::Done checked(std::optional<std::uint64_t> command) {
    std::map<std::uint64_t, std::size_t> before;
    for (const auto& [cluster, its] : host_.world().clusters) before[cluster] = its.observed;
    return [this, before, command](const raft::Result<std::string>& result) mutable {
      if (!result) return note_failure(command, result.error());
      const bool is_write = command.has_value();
      const std::size_t length = is_write ? std::stoul(*result) : commands_.size();
      EXPECT_GE(length, before[list().cluster] + (is_write ? 1 : 0)) << "an acknowledged command is missing";
      EXPECT_TRUE(!is_write ||
                  std::string_view(record().applied).substr(0, length).ends_with(text_of(*command)))
          << "a command has the result of another one";
      record().observed = std::max(record().observed, length);
      ++host_.successes;
    };
  }

 private:
  static std::string text_of(std::uint64_t command) { return " " + std::to_string(command); }

  void note_failure(std::optional<std::uint64_t> command, const raft::Error& why) {
    ++host_.failures;
    if (!command || why.code != raft::ErrorCode::kUnavailable) return;
    host_.world().refused.insert(*command);
    for (const auto& [cluster, its] : host_.world().clusters)
      EXPECT_FALSE(its.commands.contains(*command)) << "applied command " << *command << " is refused";
  }

  /// For the first node that applies an entry.
  void check_new_command(std::uint64_t command) {
    const World& world = host_.world();
    EXPECT_TRUE(record().commands.insert(command).second) << "command " << command << " is applied twice";
    EXPECT_FALSE(world.refused.contains(command)) << "refused command " << command << " is applied";
    const std::uint64_t previous = std::exchange(record().newest[world.proposers.at(command)], command);
    EXPECT_TRUE(!world.is_network_ordered || previous <= command)
        << "command " << command << " is applied after " << previous;
  }

  std::string apply(std::string_view command) override {
    commands_ += command;
    std::string& longest = record().applied;
    if (commands_.size() > longest.size()) {
      check_new_command(std::stoull(std::string(command)));
      longest += command;
    }
    EXPECT_TRUE(longest.starts_with(commands_)) << "nodes have applied different commands";
    return std::to_string(commands_.size());
  }
  [[nodiscard]] std::string save() const override { return commands_; }
  raft::Result<void> load(std::string_view saved) override {
    commands_ = saved;
    return {};
  }

  Host& host_;
  const std::uint64_t number_ = ++host_.world().processes;
  std::string commands_;
};

raft::PeerAddress address(int id) {
  return {raft::NodeId(id), {{std::to_string(id), 1}}};
}

Host::Host(World& world, int id, int listed)
    : options{.self = raft::NodeId(id), .directory = "/node"}, world_(world) {
  for (int member = 1; member <= listed; ++member) options.members.push_back(address(member));
  if (world.random.percent(50)) options.replica.compaction = {.entries = 20, .keep_entries = 2};
  if (std::getenv("KVD_SIM_TRACE") == nullptr) return;
  options.log = [&world, id](raft::LogLevel, std::string_view line) {
    std::cout << world.queue.now() / kMillisecond << " node " << id << ": " << line << '\n';
  };
}

Host::~Host() {
  stop();
}

void Host::create_process() {
  process_.reset();
  raft::testing::FaultEnv::run_background();
  process_ = std::make_unique<Process>(
      *this,
      raft::NodeEnvironment{
          .sleep = [this](std::chrono::milliseconds duration) { sleep(duration); },
          .random = [this] { return world_.random.next(); },
          .transport =
              [this](raft::AsioTransportOptions its) {
                return std::make_unique<Port>(*this, std::move(its));
              },
          .member_list_client = [this](const auto& /*tls*/) { return std::make_unique<ListClient>(*this); },
          .disk = &disk,
          .has_threads = false});
}

raft::Result<void> Host::run() {
  const auto renew = [this, is_first = true](raft::Stage /*stage*/) mutable -> raft::Participant& {
    if (!std::exchange(is_first, false)) create_process();
    return *process_;
  };
  RETURN_IF_ERROR(raft::Participant::start(renew, {}));
  return process_->run();
}

void Host::start() {
  if (process_) return;
  error.reset();
  successes = failures = 0;
  create_process();
  main_thread_.prepare([this] { error = run().error(); });
  wakes_at_ = 0;
  work();
}

void Host::stop() {
  disk.cut_power(0);
  main_thread_.cancel();
  process_.reset();
  raft::testing::FaultEnv::run_background();
  disk.power_on(world_.random.generator());
}

void Host::wipe() {
  stop();
  disk.restore({});
}

void Host::sleep(std::chrono::nanoseconds duration) {
  wakes_at_ = world_.queue.now() + micros_of(duration);
  main_thread_.suspend();
}

void Host::work() {
  if (!process_) return;
  const bool has_ended = world_.queue.now() >= wakes_at_ && main_thread_.resume();
  if (!has_ended && process_->is_open()) drive();
  process_->check_held_requests();
  raft::testing::FaultEnv::run_background();
  if (disk.power_is_off()) error.reset();
  if (has_ended || disk.power_is_off()) stop();
}

void Host::drive() {
  raft::DriverStages stages(process_->driver());
  stages.step();
  if (world_.random.percent(60) && (stages.take_log_jobs() || world_.random.percent(2))) {
    stages.read_and_write();
    stages.report_writes();
  }
  if (world_.random.percent(60) && stages.has_apply_items()) stages.apply();
  if (world_.random.percent(30)) stages.run_snapshot_jobs();
  const raft::CoreStatus status = process_->driver().status();
  if (status.role != raft::RoleName::kLeader) return;
  const raft::NodeId self = process_->list().self;
  EXPECT_EQ(process_->record().leaders.try_emplace(status.term, self).first->second, self) << "two leaders";
}

void Host::write() {
  if (process_) process_->write();
}

void Host::read() {
  if (process_) process_->read_state([] { return std::string(); }, process_->checked(std::nullopt));
}

bool Host::votes() const {
  if (!process_ || !process_->is_open()) return false;
  const raft::Membership applied = process_->machine().configuration().members;
  return applied.is_voter(process_->list().self) && !applied.joint();
}

raft::NodeParticipant* Host::node() const {
  return process_.get();
}

bool World::run_until(Micros limit, const std::function<bool()>& condition) {
  for (const Micros end = queue.now() + limit; !condition();) {
    if (queue.now() >= end || ::testing::Test::HasFailure()) return false;
    for (const Micros next = queue.now() + kWorkInterval; queue.run_next(next);) {
    }
    for (auto& [name, one] : hosts) one.work();
  }
  return true;
}

}  // namespace sim::nodes
