#include "libraft/node/driver.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <set>
#include <thread>

#include "libraft/base/bytes.h"
#include "libraft/base/delayed_wakeups.h"
#include "libraft/base/waiter.h"
#include "libraft/disk/write_behind.h"
#include "libraft/node/options.h"
#include "libraft/node/snapshot.h"
#include "libraft/node/state_machine.h"
#include "tests/support/local_network.h"
#include "tests/support/memory_log.h"
#include "tests/support/wait_limit.h"

namespace raft {
namespace {

/// A state machine that records its input, and wakes threads that wait for a change.
class Recorder final : public StateMachine {
 public:
  [[nodiscard]] EntryId applied() const override {
    std::lock_guard lock(mutex_);
    return applied_;
  }
  [[nodiscard]] Result<void> apply(std::span<const Entry> entries) override {
    std::lock_guard lock(mutex_);
    for (const Entry& entry : entries) {
      EXPECT_EQ(entry.index, applied_.index.next());
      applied_ = {entry.index, entry.term};
      if (entry.type == EntryType::kCommand) commands_.emplace_back(entry.bytes());
      if (entry.type == EntryType::kConfiguration) {
        configuration_ = {entry.index, decode_membership(entry.bytes()).value()};
      }
    }
    write_later();
    moved_.notify_all();
    return {};
  }
  [[nodiscard]] WriteBehind* write_behind() override { return writes ? &*writes : nullptr; }
  [[nodiscard]] bool may_apply_early(const Entry& entry) const override { return entry.bytes() != "late"; }
  std::optional<WriteBehind> writes;  ///< must be set before the start
  /// Requires the lock.
  void write_later() {
    if (!writes) return;
    writes->add(applied_.index, 0, [this, commands = commands_] {
      const std::lock_guard lock(mutex_);
      written_ = commands;
      moved_.notify_all();
      return Result<void>();
    });
  }
  [[nodiscard]] Result<BackgroundWork> background_work() override {
    std::lock_guard lock(mutex_);
    background_calls_.push_back(std::chrono::steady_clock::now());
    if (during_background_) during_background_();
    moved_.notify_all();
    return background_;
  }
  [[nodiscard]] Configuration configuration() const override { return configuration_; }
  [[nodiscard]] std::optional<MembershipTarget> membership_target() const override {
    std::lock_guard lock(mutex_);
    return target_;
  }
  [[nodiscard]] Result<void> sync() override { return during_sync ? during_sync() : Result<void>(); }
  [[nodiscard]] bool syncs_while_applying() const override { return during_sync != nullptr; }
  std::function<Result<void>()> during_sync;  ///< must be set before the start
  [[nodiscard]] Result<std::unique_ptr<SnapshotSource>> open_snapshot() override;
  [[nodiscard]] Result<std::unique_ptr<SnapshotSink>> receive_snapshot(
      const IncomingSnapshot& snapshot) override;
  [[nodiscard]] Result<void> install(std::unique_ptr<SnapshotSink> received) override;

  void read_ready(std::span<const std::uint64_t> tickets) {
    std::lock_guard lock(mutex_);
    reads_.insert(tickets.begin(), tickets.end());
    moved_.notify_all();
  }
  void request(const MembershipTarget& target) {
    std::lock_guard lock(mutex_);
    target_ = target;
  }
  void stopped() {
    std::lock_guard lock(mutex_);
    failed_ = true;
    moved_.notify_all();
  }
  template <class Condition>
  [[nodiscard]] bool wait(Condition condition) {
    std::unique_lock lock(mutex_);
    return moved_.wait_for(lock, testing::kWaitLimit, [&] { return condition(*this); });
  }

  mutable std::mutex mutex_;  // guards everything below
  std::condition_variable moved_;
  EntryId applied_;
  Configuration configuration_;
  std::optional<MembershipTarget> target_;
  std::vector<std::string> commands_;
  std::vector<std::string> written_;  // the commands that have passed `writes`
  std::set<std::uint64_t> reads_;
  bool failed_ = false;
  int installs_ = 0;
  BackgroundWork background_ = BackgroundWork::kNone;  // what background_work() returns
  std::vector<std::chrono::steady_clock::time_point> background_calls_;
  std::function<void()> during_background_;
};

/// The position and the configuration of the state, followed by its commands.
std::string encode_state(const SnapshotInfo& info, const std::vector<std::string>& commands) {
  std::string text;
  ByteWriter writer(text);
  writer.u64(info.last.index.value());
  writer.u64(info.last.term.value());
  writer.u64(info.configuration.index.value());
  writer.bytes(encode_membership(info.configuration.members));
  for (const std::string& command : commands) writer.bytes(command);
  return text;
}

class RecordedSource final : public SnapshotSource {
 public:
  RecordedSource(SnapshotInfo info, std::string bytes) : info_(std::move(info)), rest_(std::move(bytes)) {}
  [[nodiscard]] const SnapshotInfo& info() const override { return info_; }
  [[nodiscard]] Result<std::string> read(std::size_t bytes_max) override {
    std::string piece = rest_.substr(0, bytes_max);
    rest_.erase(0, piece.size());
    return piece;
  }

 private:
  const SnapshotInfo info_;
  std::string rest_;
};

class RecordedSink final : public SnapshotSink {
 public:
  [[nodiscard]] Result<void> write(std::string_view bytes) override {
    bytes_ += bytes;
    return {};
  }
  [[nodiscard]] Result<SnapshotInfo> finish() override {
    ByteReader reader(bytes_);
    info.last.index = Index(reader.u64());
    info.last.term = Term(reader.u64());
    info.configuration.index = Index(reader.u64());
    info.configuration.members = decode_membership(reader.bytes()).value();
    while (!reader.rest().empty()) commands.emplace_back(reader.bytes());
    if (!reader.done()) return fail(ErrorCode::kCorruption, "state", "is not one");
    return info;
  }

  SnapshotInfo info;
  std::vector<std::string> commands;

 private:
  std::string bytes_;
};

Result<std::unique_ptr<SnapshotSource>> Recorder::open_snapshot() {
  std::lock_guard lock(mutex_);
  const SnapshotInfo info{applied_, configuration_};
  return std::make_unique<RecordedSource>(info, encode_state(info, commands_));
}

Result<std::unique_ptr<SnapshotSink>> Recorder::receive_snapshot(const IncomingSnapshot& /*snapshot*/) {
  return std::make_unique<RecordedSink>();
}

Result<void> Recorder::install(std::unique_ptr<SnapshotSink> received) {
  auto& state = dynamic_cast<RecordedSink&>(*received);
  std::lock_guard lock(mutex_);
  applied_ = state.info.last;
  configuration_ = state.info.configuration;
  commands_ = state.commands;
  ++installs_;
  write_later();
  moved_.notify_all();
  return {};
}

SharedBytes bytes(std::string text) {
  return std::make_shared<const std::string>(std::move(text));
}

/// The time for which the system was suspended.
std::atomic<std::chrono::nanoseconds> suspended_time{std::chrono::nanoseconds(0)};

BootClock::time_point testing_clock() {
  return BootClock::now() + suspended_time.load();
}

class Node {
 public:
  Node(testing::LocalNetwork& network, std::uint64_t id, std::size_t members) : network_(network), id_(id) {
    options_.self = id_;
    options_.tick = std::chrono::milliseconds(2);
    options_.seed = id;
    options_.compaction = {.entries = 50, .bytes = 1U << 20U, .keep_entries = 10, .keep_bytes = 1U << 16U};
    options_.snapshots.chunk_bytes = 100;
    auto& voters = machine.configuration_.members.voters;
    for (std::uint64_t i = 1; i <= members; ++i) voters.emplace_back(i);
  }
  ~Node() { stop(); }

  void use_lease_reads() { options_.core.lease_reads = true; }
  void start() {
    log.reopen();
    transport_ = network_.transport(id_);
    DriverEvents events;
    events.reads_ready = [this](std::span<const std::uint64_t> tickets) {
      last_reader = std::this_thread::get_id();
      machine.read_ready(tickets);
    };
    events.status_changed = [](const CoreStatus&) {};
    events.membership_changed = [](const Membership&) {};
    events.failed = [this](const Error&) { machine.stopped(); };
    driver = *Driver::start(options_,
                            {.log = &log,
                             .machine = &machine,
                             .transport = transport_.get(),
                             .now = testing_clock,
                             .shares_steps = shares_steps},
                            events, [](LogLevel, std::string_view) {});
    network_.attach(id_, [this](NodeId from, std::vector<Message> messages) {
      driver->receive(from, std::move(messages));
    });
  }
  void stop() {
    network_.attach(id_, {});
    driver.reset();
  }
  [[nodiscard]] NodeId id() const { return id_; }
  template <class Condition>
  [[nodiscard]] bool wait_until(Condition condition) const {
    const auto deadline = std::chrono::steady_clock::now() + testing::kWaitLimit;
    while (!condition() && std::chrono::steady_clock::now() < deadline) std::this_thread::yield();
    return condition();
  }
  [[nodiscard]] bool leads() const { return driver && driver->status().role == RoleName::kLeader; }

  testing::MemoryLog log;
  Recorder machine;
  std::unique_ptr<Driver> driver;
  bool shares_steps = false;
  std::atomic<std::thread::id> last_reader;  ///< the thread that has reported the last reads

 private:
  testing::LocalNetwork& network_;
  const NodeId id_;
  ReplicaOptions options_;
  std::unique_ptr<Transport> transport_;
};

std::set<std::string> names_of_threads() {
  std::set<std::string> names;
  for (const auto& thread : std::filesystem::directory_iterator("/proc/self/task")) {
    std::ifstream file(thread.path() / "comm");
    std::string name;
    std::getline(file, name);
    names.insert(name);
  }
  return names;
}

class DriverTest : public ::testing::Test {
 protected:
  void start(std::size_t members) {
    for (std::size_t i = 1; i <= members; ++i) nodes_.push_back(std::make_unique<Node>(network_, i, members));
    for (auto& node : nodes_) node->start();
  }
  bool applied_everywhere(const std::string& command) {
    for (auto& node : nodes_) {
      if (!node->driver) continue;
      const bool found = node->machine.wait([&](Recorder& machine) {
        return std::find(machine.commands_.begin(), machine.commands_.end(), command) !=
               machine.commands_.end();
      });
      if (!found) return false;
    }
    return true;
  }
  Node& leader() {
    const auto deadline = std::chrono::steady_clock::now() + testing::kWaitLimit;
    while (std::chrono::steady_clock::now() < deadline) {
      for (auto& node : nodes_) {
        if (node->leads()) return *node;
      }
      std::this_thread::yield();
    }
    ADD_FAILURE() << "no leader";
    return *nodes_[0];
  }

  testing::LocalNetwork network_;
  std::vector<std::unique_ptr<Node>> nodes_;
};

TEST_F(DriverTest, ASingleMemberAppliesWhatIsProposed) {
  start(1);
  ASSERT_TRUE(nodes_[0]->driver->propose(bytes("a")));
  EXPECT_TRUE(applied_everywhere("a"));
}

TEST_F(DriverTest, EntriesAreAppliedDuringASyncAndStayInTheLogUntilTheNextOne) {
  Node& node = *nodes_.emplace_back(std::make_unique<Node>(network_, 1, 1));
  std::atomic<int> begun = 0;
  std::atomic<int> may_end = 0;
  node.machine.during_sync = [&]() -> Result<void> {
    const int number = ++begun;
    EXPECT_TRUE(node.wait_until([&] { return may_end >= number; }));
    if (number == 1) return {};
    return fail(ErrorCode::kIo, "state", "cannot be written");
  };
  node.start();
  for (int i = 0; i < 60; ++i) ASSERT_TRUE(leader().driver->propose(bytes("before")));
  EXPECT_TRUE(node.wait_until([&] { return begun == 1; }));
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(node.driver->propose(bytes(std::to_string(i))));
  EXPECT_TRUE(applied_everywhere("99"));
  may_end = 1;
  EXPECT_TRUE(node.wait_until([&] { return node.log.size() < 150; }));
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(node.driver->propose(bytes("after")));
  may_end = 2;
  EXPECT_TRUE(node.machine.wait([](const Recorder& machine) { return machine.failed_; }));
  node.stop();
  EXPECT_GE(node.log.size(), 100U);
}

TEST_F(DriverTest, WithAQueueForItsWritesAStateMachineAppliesAheadOfItsLogAndWritesBehindIt) {
  using Commands = std::vector<std::string>;
  for (std::uint64_t id = 1; id <= 3; ++id) nodes_.push_back(std::make_unique<Node>(network_, id, 3));
  Node& slow = *nodes_[2];
  slow.machine.writes.emplace(Index());
  nodes_[0]->start();
  nodes_[1]->start();
  ASSERT_TRUE(leader().driver->propose(bytes("a")));
  ASSERT_TRUE(applied_everywhere("a"));
  slow.start();
  ASSERT_TRUE(slow.machine.wait([](const Recorder& machine) { return machine.written_ == Commands{"a"}; }));
  {
    const auto hanging = slow.log.hang();
    ASSERT_TRUE(leader().driver->propose(bytes("b")));
    ASSERT_TRUE(applied_everywhere("b"));
    ASSERT_TRUE(leader().driver->propose(bytes("late")));
    ASSERT_TRUE(
        nodes_[0]->machine.wait([](const Recorder& machine) { return machine.commands_.size() == 3; }));
    ASSERT_TRUE(slow.wait_until([&] { return slow.driver->backlog() > 0; }));
    const std::lock_guard lock(slow.machine.mutex_);
    EXPECT_EQ(slow.machine.commands_, (Commands{"a", "b"}));
    EXPECT_EQ(slow.machine.written_, Commands{"a"});
  }
  EXPECT_TRUE(slow.machine.wait([](const Recorder& machine) { return machine.written_.size() == 3; }));
}

TEST_F(DriverTest, AQueueOfWritesServesASecondDriverWhichInstallsASnapshot) {
  for (std::uint64_t id = 1; id <= 3; ++id) nodes_.push_back(std::make_unique<Node>(network_, id, 3));
  Node& late = *nodes_[2];
  late.machine.writes.emplace(Index());
  late.start();
  late.stop();
  nodes_[0]->start();
  nodes_[1]->start();
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(leader().driver->propose(bytes(std::to_string(i))));
  ASSERT_TRUE(applied_everywhere("99"));
  ASSERT_TRUE(late.wait_until([&] { return nodes_[0]->log.size() < 100 && nodes_[1]->log.size() < 100; }));
  late.start();
  EXPECT_TRUE(late.machine.wait(
      [](const Recorder& machine) { return machine.installs_ > 0 && machine.written_.size() == 100; }));
}

TEST_F(DriverTest, TheCommitIndexOfTheLastWriteIsStoredWithoutFurtherWrites) {
  start(3);
  ASSERT_TRUE(leader().driver->propose(bytes("a")));
  ASSERT_TRUE(applied_everywhere("a"));
  for (auto& node : nodes_)
    EXPECT_TRUE(node->wait_until([&] { return node->log.commit() == node->machine.applied().index; }));
}

TEST_F(DriverTest, TheCommitIndexIsStoredAlsoIfTheLogIsCompactedAfterTheLastWrite) {
  start(1);
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(leader().driver->propose(bytes("a")));
  Node& node = *nodes_[0];
  ASSERT_TRUE(
      node.wait_until([&] { return node.machine.applied().index >= Index(100) && node.log.size() < 50; }));
  EXPECT_TRUE(node.wait_until([&] { return node.log.commit() == node.machine.applied().index; }));
}

TEST_F(DriverTest, BlockedBackgroundWorkIsTriedAgainAfterAPause) {
  start(1);
  Recorder& machine = nodes_[0]->machine;
  ASSERT_TRUE(nodes_[0]->driver->propose(bytes("a")));
  ASSERT_TRUE(applied_everywhere("a"));
  {
    std::lock_guard lock(machine.mutex_);
    machine.background_ = BackgroundWork::kBlocked;
  }
  ASSERT_TRUE(nodes_[0]->driver->propose(bytes("b")));
  ASSERT_TRUE(applied_everywhere("b"));
  std::size_t before = 0;
  ASSERT_TRUE(machine.wait([&](const Recorder& recorder) {
    if (before == 0) before = recorder.background_calls_.size();
    return recorder.background_calls_.size() >= before + 4;
  }));
  const std::vector<std::chrono::steady_clock::time_point> calls = machine.background_calls_;
  EXPECT_GE(calls[before + 3] - calls[before], std::chrono::milliseconds(100)) << "the thread must not spin";
}

TEST_F(DriverTest, BackgroundWorkRestsAfterASliceDuringWhichAnEntryHasArrived) {
  constexpr std::chrono::milliseconds kSlice{20};
  start(1);
  Node& node = leader();
  ASSERT_TRUE(node.driver->propose(bytes("a")));
  ASSERT_TRUE(applied_everywhere("a"));
  std::vector<std::chrono::steady_clock::time_point> slices;
  {
    const std::lock_guard lock(node.machine.mutex_);
    node.machine.background_ = BackgroundWork::kMore;
    node.machine.during_background_ = [&] {
      slices.push_back(std::chrono::steady_clock::now());
      if (slices.size() > 4) node.machine.background_ = BackgroundWork::kNone;
      if (slices.size() > 4) return;
      node.machine.mutex_.unlock();  // the raft thread needs it
      const Index before = node.driver->status().commit;
      EXPECT_TRUE(node.driver->propose(bytes("b")));
      EXPECT_TRUE(node.wait_until([&] { return node.driver->status().commit > before; }));
      // A later step shows that the entry has been passed on.
      const std::uint64_t steps = node.driver->progress_counters().raft_steps;
      EXPECT_TRUE(node.wait_until([&] { return node.driver->progress_counters().raft_steps > steps; }));
      EXPECT_TRUE(
          node.wait_until([&] { return std::chrono::steady_clock::now() >= slices.back() + kSlice; }));
      node.machine.mutex_.lock();
    };
  }
  ASSERT_TRUE(node.driver->propose(bytes("c")));
  ASSERT_TRUE(node.machine.wait([&](const Recorder&) { return slices.size() > 4; }));
  node.stop();
  EXPECT_GE(slices[4] - slices[0], 4 * 3 * kSlice);
}

TEST_F(DriverTest, OnlyADriverThatSharesItsStepsServesAReadOnTheThreadThatBringsIt) {
  nodes_.push_back(std::make_unique<Node>(network_, 1, 1));
  Node& node = *nodes_[0];
  std::uint64_t ticket = 0;
  const auto is_served_here = [&] {
    {
      const DelayedWakeups wakeups;
      EXPECT_TRUE(node.driver->read(++ticket));
      DelayedWakeups::lend_thread();
    }
    EXPECT_TRUE(node.machine.wait([&](Recorder& machine) { return machine.reads_.contains(ticket); }));
    return node.last_reader == std::this_thread::get_id();
  };
  node.start();
  for (int i = 0; i < 100; ++i) EXPECT_FALSE(is_served_here());
  node.stop();
  node.shares_steps = true;
  node.start();
  bool was_served_here = false;
  EXPECT_TRUE(node.wait_until([&] { return was_served_here = was_served_here || is_served_here(); }));
}

TEST_F(DriverTest, MembersThatShareTheirStepsApplyTheWritesOfSeveralThreads) {
  constexpr std::size_t kWrites = 10;
  for (std::size_t id = 1; id <= 3; ++id) {
    nodes_.push_back(std::make_unique<Node>(network_, id, 3));
    nodes_.back()->shares_steps = true;
    nodes_.back()->start();
  }
  leader();
  std::vector<std::jthread> writers;
  for (const auto& node : nodes_) {
    writers.emplace_back([this, &node] {
      for (std::size_t i = 0; i < kWrites; ++i) {
        const std::string command = std::to_string(node->id().value()) + "/" + std::to_string(i);
        std::optional<Term> proposed_in;  // a change of the leader may lose it
        EXPECT_TRUE(node->wait_until([&] {
          if (const Term term = node->driver->status().term; std::exchange(proposed_in, term) != term) {
            const DelayedWakeups wakeups;
            EXPECT_TRUE(node->driver->propose(bytes(command)));
            DelayedWakeups::lend_thread();
          }
          const std::lock_guard lock(node->machine.mutex_);
          return std::ranges::count(node->machine.commands_, command) > 0;
        }));
        EXPECT_TRUE(applied_everywhere(command));
      }
    });
  }
}

TEST_F(DriverTest, ItsThreadsHaveNames) {
  start(1);
  const std::set<std::string> expected = {"apply", "log", "raft", "snapshots"};
  EXPECT_TRUE(nodes_[0]->wait_until([&] { return std::ranges::includes(names_of_threads(), expected); }))
      << ::testing::PrintToString(names_of_threads());
}

TEST_F(DriverTest, ThreeMembersApplyWhatAFollowerProposes) {
  start(3);
  Node& first = leader();
  for (auto& node : nodes_) {
    if (node.get() != &first) {
      ASSERT_TRUE(node->driver->propose(bytes("from a follower")));
    }
  }
  EXPECT_TRUE(applied_everywhere("from a follower"));
}

TEST_F(DriverTest, TheClusterContinuesWithoutItsLeaderWhichCatchesUpLater) {
  start(3);
  Node& first = leader();
  ASSERT_TRUE(first.driver->propose(bytes("before")));
  ASSERT_TRUE(applied_everywhere("before"));
  first.stop();
  ASSERT_TRUE(leader().driver->propose(bytes("after")));
  ASSERT_TRUE(applied_everywhere("after"));
  first.start();
  EXPECT_TRUE(applied_everywhere("after"));
}

TEST_F(DriverTest, ReadsAreReadyOnEveryMember) {
  start(3);
  leader();
  for (auto& node : nodes_) {
    ASSERT_TRUE(node->driver->read(42));
    EXPECT_TRUE(node->machine.wait([](Recorder& machine) { return machine.reads_.contains(42); }));
  }
}

TEST_F(DriverTest, ASoleVoterMayReadAtOnceUntilItStops) {
  start(1);
  Node& only = leader();
  ASSERT_TRUE(only.driver->propose(bytes("x")));
  ASSERT_TRUE(applied_everywhere("x"));
  const auto deadline = std::chrono::steady_clock::now() + testing::kWaitLimit;
  while (!only.driver->may_read_at_once() && std::chrono::steady_clock::now() < deadline)
    std::this_thread::yield();
  EXPECT_TRUE(only.driver->may_read_at_once());
  only.driver->stop();
  EXPECT_FALSE(only.driver->may_read_at_once());
}

TEST_F(DriverTest, NoneOfThreeVotersMayReadAtOnce) {
  start(3);
  ASSERT_TRUE(leader().driver->propose(bytes("x")));
  ASSERT_TRUE(applied_everywhere("x"));
  for (auto& node : nodes_) EXPECT_FALSE(node->driver->may_read_at_once());
}

TEST_F(DriverTest, LeadershipIsTransferredOnRequest) {
  start(3);
  Node& first = leader();
  first.driver->transfer_leadership(std::nullopt);
  const auto deadline = std::chrono::steady_clock::now() + testing::kWaitLimit;
  while (first.leads() && std::chrono::steady_clock::now() < deadline) std::this_thread::yield();
  EXPECT_FALSE(first.leads());
  EXPECT_NE(&leader(), &first);
}

TEST_F(DriverTest, AMemberThatNeedsRemovedEntriesIsSentASnapshot) {
  start(3);
  Node& first = leader();
  ASSERT_TRUE(first.driver->propose(bytes("before")));
  ASSERT_TRUE(applied_everywhere("before"));
  first.stop();
  Node& second = leader();
  for (int i = 0; i < 500; ++i) ASSERT_TRUE(second.driver->propose(bytes("entry " + std::to_string(i))));
  // If a compaction had to keep entries, the next one only comes when the log has grown.
  int added = 0;
  ASSERT_TRUE(second.wait_until([&] {
    const std::string more = "more " + std::to_string(++added);
    return second.driver->propose(bytes(more)) && applied_everywhere(more) &&
           second.driver->status().base > Index(400);
  }));
  ASSERT_TRUE(second.driver->propose(bytes("after")));
  ASSERT_TRUE(applied_everywhere("after"));
  first.start();
  ASSERT_TRUE(applied_everywhere("after"));
  EXPECT_GE(first.machine.installs_, 1);
  EXPECT_EQ(first.machine.commands_, second.machine.commands_);
  ASSERT_TRUE(first.driver->propose(bytes("from the one that came back")));
  EXPECT_TRUE(applied_everywhere("from the one that came back"));
}

/// Holds the raft thread from the step that accepts a snapshot until the driver stops, so that it never
/// learns of the write to the log.
class HoldAfterSnapshot final : public Waiter {
 public:
  void wait(std::chrono::nanoseconds limit) override {
    Driver* const held = driver.load();
    if (held == nullptr || held->status().base == Index()) return sleeper_.wait(limit);
    while (held->read(0)) std::this_thread::yield();  // refused after a stop
  }
  void wake() override { sleeper_.wake(); }

  std::atomic<Driver*> driver = nullptr;

 private:
  SleepingWaiter sleeper_;
};

TEST_F(DriverTest, AStopInstallsTheSnapshotThatTheLogHasAccepted) {
  Node node(network_, 1, 2);
  node.log.reopen();
  ReplicaOptions options;
  options.self = node.id();
  options.inbox_items_max = SIZE_MAX;
  const auto transport = network_.transport(node.id());
  HoldAfterSnapshot waiter;
  DriverParts parts{.log = &node.log, .machine = &node.machine, .transport = transport.get()};
  parts.waiter = &waiter;
  parts.now = [] { return BootClock::time_point(); };  // no timeout expires
  const SnapshotInfo info{{Index(10), Term(1)}, node.machine.configuration()};
  const LogSink no_log = [](LogLevel, std::string_view) {};
  const auto driver = Driver::start(options, parts, {}, no_log).value();
  waiter.driver = driver.get();

  const NodeId sender(2);
  driver->receive(sender, {AppendEntries{.term = Term(1)}});
  ASSERT_TRUE(node.wait_until([&] { return driver->status().leader == sender; }));
  driver->receive(sender, {SnapshotChunk{Term(1), 1, info.last, 0, bytes(encode_state(info, {"a"}))},
                           SnapshotChunk{Term(1), 1, info.last, 1, nullptr}});
  ASSERT_TRUE(node.wait_until([&] { return driver->status().base == info.last.index; }));
  EXPECT_EQ(node.machine.applied().index, Index());
  driver->stop();

  EXPECT_EQ(node.machine.installs_, 1);
  EXPECT_EQ(node.machine.commands_, (std::vector<std::string>{"a"}));
  node.log.reopen();
  EXPECT_EQ(node.log.initial_state().base, info.last);
  parts.waiter = nullptr;
  const auto restarted = Driver::start(options, parts, {}, no_log);
  EXPECT_TRUE(restarted) << restarted.error().text();
}

TEST_F(DriverTest, AMemberIsAddedAndTheLeaderIsRemoved) {
  start(3);
  Node& first = leader();
  ASSERT_TRUE(first.driver->propose(bytes("before")));
  nodes_.push_back(std::make_unique<Node>(network_, 4, 0));
  nodes_.back()->start();
  MembershipTarget target;
  for (std::uint64_t id = 1; id <= 4; ++id) {
    if (NodeId(id) != first.id()) target.voters.emplace_back(id);
  }
  for (auto& node : nodes_) node->machine.request(target);
  Node& newcomer = *nodes_.back();
  EXPECT_TRUE(newcomer.wait_until(
      [&] { return newcomer.driver->membership() == Membership{.voters = target.voters}; }));
  EXPECT_TRUE(first.wait_until([&] { return !first.leads(); }));
  first.stop();
  // Otherwise the command might be forwarded to the member that was stopped.
  EXPECT_TRUE(newcomer.wait_until([&] {
    const auto leader = newcomer.driver->status().leader;
    return leader && *leader != first.id();
  }));
  ASSERT_TRUE(newcomer.driver->propose(bytes("after")));
  EXPECT_TRUE(applied_everywhere("after"));
  EXPECT_EQ(newcomer.machine.commands_, (std::vector<std::string>{"before", "after"}));
}

/// While the system of a leader is suspended, the other members elect another one.
TEST_F(DriverTest, ASuspendedSystemEndsTheReadLeaseOfALeader) {
  for (std::uint64_t id = 1; id <= 3; ++id) {
    nodes_.push_back(std::make_unique<Node>(network_, id, 3));
    nodes_.back()->use_lease_reads();
  }
  for (auto& node : nodes_) node->start();
  Node& first = leader();
  ASSERT_TRUE(first.driver->propose(bytes("x")));
  ASSERT_TRUE(applied_everywhere("x"));
  const auto is_served = [&first](std::uint64_t ticket) {
    EXPECT_TRUE(first.driver->read(ticket));
    return first.machine.wait([ticket](Recorder& machine) { return machine.reads_.contains(ticket); });
  };
  EXPECT_TRUE(is_served(1));
  for (const auto& node : nodes_) {
    if (node->id() != first.id()) network_.attach(node->id(), {});
  }
  suspended_time.store(std::chrono::hours(1));
  ASSERT_TRUE(first.driver->read(2));
  EXPECT_TRUE(first.wait_until([&] { return !first.leads(); }));
  EXPECT_TRUE(first.machine.wait([](Recorder& machine) { return !machine.reads_.contains(2); }));
}

TEST_F(DriverTest, AMemberWhoseDiskFailsStopsTakingPart) {
  start(1);
  ASSERT_TRUE(nodes_[0]->driver->propose(bytes("kept")));
  ASSERT_TRUE(applied_everywhere("kept"));
  nodes_[0]->log.fail_appends();
  ASSERT_TRUE(nodes_[0]->driver->propose(bytes("lost")));
  EXPECT_TRUE(nodes_[0]->machine.wait([](Recorder& machine) { return machine.failed_; }));
  EXPECT_EQ(nodes_[0]->machine.commands_, (std::vector<std::string>{"kept"}));
}

}  // namespace
}  // namespace raft
