// The state machine of a Node with a DiskState, at each point at which the two can be out of step.
#include <gtest/gtest.h>
#include <leveldb/env.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <filesystem>
#include <future>

#include "libraft/disk/disk_env.h"
#include "libraft/node/node_state_machine.h"
#include "tests/support/temporary_directory.h"
#include "tests/support/wait_limit.h"
#include "tests/unit/node/node_support.h"

namespace raft::disk_state_test {
namespace {

/// What a database has stored.
struct Rows {
  std::vector<std::string> commands;
  Index index;
};

/// Lists all commands, so one that is applied twice shows.
struct Journal final : DiskState {
  explicit Journal(Rows found = {}, bool is_late = false)
      : stored(std::move(found)), synced(stored), commands(stored.commands), is_behind(is_late) {}

  Result<Index> last_stored() override { return stored.index; }
  Result<std::string> apply(Index index, std::string_view command) override {
    if (command == "fails") return fail(ErrorCode::kIo, "journal", "cannot be written");
    commands.emplace_back(command);
    applied = index;
    return std::to_string(commands.size());
  }
  Batch end_batch() override {
    if (applied == Index()) return {};
    return {[this, rows = Rows{commands, std::exchange(applied, {})}] {
      is_disk_hanging.wait(true);
      stored = rows;
      return Result<void>();
    }};
  }
  Result<void> sync() override {
    synced = stored;
    return {};
  }
  Result<Records> save() override {
    return Records([all = stored.commands, next = 0UZ]() mutable -> Result<std::optional<std::string>> {
      return next < all.size() ? std::optional(all[next++]) : std::nullopt;
    });
  }
  Result<void> load(Index index, Records records) override {
    stored = {};
    while (auto record = records().value()) {
      stored.commands.push_back(*record);
      if (fails_in_load) return fail(ErrorCode::kIo, "journal", "cannot be written");
    }
    stored.index = index;
    commands = stored.commands;
    return {};
  }
  [[nodiscard]] bool writes_behind() const override { return is_behind; }

  Rows stored;
  Rows synced;
  std::vector<std::string> commands;
  Index applied;  // in this batch
  bool is_behind;
  bool fails_in_load = false;
  std::atomic<bool> is_disk_hanging = false;
};

using Words = std::vector<std::string>;

Entry entry(std::uint64_t index, const auto& command) {
  return {
      .index = Index(index),
      .term = Term(1),
      .type = EntryType::kCommand,
      .payload = std::make_shared<const std::string>(encode_command({.run = 7, .number = index}, command))};
}

Entry addition(std::uint64_t index) {
  return entry(index,
               MemberCommand{.member = {NodeId(2), {{"two", 2}}}, .initial = {{NodeId(1), {{"one", 1}}}}});
}

class DiskStateTest : public ::testing::Test {
 protected:
  Result<std::unique_ptr<NodeStateMachine>> open(Journal& journal, std::uint64_t base = 1,
                                                 const std::string& directory = "") {
    return NodeStateMachine::open(
        {.env = env_.get(),
         .directory = directory.empty() ? directory_.path() : directory,
         .log_base = {Index(base), Term(1)},
         .initial_state = {{Index(1), Term(1)}, {Index(1), {.voters = {NodeId(1)}}}}},
        journal, [](CommandId, const Result<std::string>&) {});
  }

  /// Sends `to` the snapshot of a member that has these commands, and then a change of the members.
  std::unique_ptr<SnapshotSink> send(const Words& commands, NodeStateMachine& to) {
    const testing::TemporaryDirectory directory;
    Journal journal;
    const auto from = open(journal, 1, directory.path()).value();
    std::uint64_t index = 1;
    for (const std::string& one : commands) EXPECT_TRUE(from->apply(std::vector{entry(++index, one)}));
    EXPECT_TRUE(from->apply(std::vector{addition(++index)}));
    const auto source = from->open_snapshot().value();
    auto sink = to.receive_snapshot({}).value();
    for (std::string chunk; !(chunk = source->read(70'001).value()).empty();) EXPECT_TRUE(sink->write(chunk));
    EXPECT_EQ(sink->finish().value(), source->info());
    return sink;
  }

  [[nodiscard]] NodeOptions alone() const {
    NodeOptions options{.self = NodeId(1),
                        .members = {{NodeId(1), {{"127.0.0.1", 0}}}},
                        .directory = directory_.path() + "/node",
                        .request_timeout = testing::kWaitLimit};
    options.replica.compaction = {.entries = 10, .keep_entries = 2};
    return options;
  }

  const testing::TemporaryDirectory directory_;
  const std::unique_ptr<leveldb::Env> env_ = make_disk_env({});
};

TEST_F(DiskStateTest, ARestartAppliesOnlyTheCommandsThatTheStateLacksButAllChangesOfMembers) {
  const std::vector later{entry(3, "b"), addition(4), entry(5, "c"), entry(6, "d")};
  Journal first;
  const auto machine = open(first).value();
  ASSERT_TRUE(machine->apply(std::vector{entry(2, "a")}) && machine->sync());
  ASSERT_TRUE(machine->apply(std::span(later).first(3)));
  for (const Rows& after_crash : {first.synced, first.stored}) {
    Journal second(after_crash);
    const auto again = open(second, 2).value();
    EXPECT_EQ(again->applied().index, Index(2));
    EXPECT_EQ(again->open_snapshot().has_value(), after_crash.index == Index(2));
    ASSERT_TRUE(again->apply(later));
    EXPECT_EQ(second.stored.commands, (Words{"a", "b", "c", "d"}));
    EXPECT_EQ(again->members().list().size(), 2U);
    EXPECT_TRUE(again->open_snapshot());
  }
}

TEST_F(DiskStateTest, AStateThatLacksSyncedCommandsIsDamaged) {
  Journal journal;
  const auto machine = open(journal).value();
  ASSERT_TRUE(machine->apply(std::vector{entry(2, "a"), entry(3, "b"), addition(4)}) && machine->sync());
  for (const Rows& rows : {Rows(), Rows{{"a"}, Index(2)}}) {
    Journal older(rows);
    EXPECT_EQ(open(older, 4).error().code, ErrorCode::kCorruption);
  }
  EXPECT_TRUE(open(journal, 4));
}

TEST_F(DiskStateTest, ASnapshotKeepsRecordsOfAnySize) {
  const Words commands{"a", "", std::string(1'500'000, 'x'), std::string(200, 'y'), ""};
  Journal journal({{"old"}, Index(50)});
  const auto machine = open(journal).value();
  ASSERT_TRUE(machine->install(send(commands, *machine)));
  EXPECT_TRUE(journal.synced.commands == commands);
  EXPECT_EQ(machine->members().list().size(), 2U);
  ASSERT_TRUE(machine->apply(std::vector{entry(8, "z")}));
  EXPECT_EQ(journal.stored.commands.back(), "z");
  EXPECT_LT(std::filesystem::file_size(directory_.path() + "/state"), 200U);
}

TEST_F(DiskStateTest, ALoadThatWasInterruptedIsRepeatedAndNeverRead) {
  Journal journal;
  journal.fails_in_load = true;
  const auto machine = open(journal).value();
  ASSERT_FALSE(machine->install(send({"a", "b"}, *machine)));
  EXPECT_FALSE(machine->read([] { FAIL(); }, std::chrono::steady_clock::now()));
  Journal again(journal.stored);
  EXPECT_EQ(open(again, 4).value()->applied().index, Index(4));
  EXPECT_EQ(again.synced.commands, (Words{"a", "b"}));
  EXPECT_FALSE(env_->FileExists(directory_.path() + "/state.received"));
}

TEST_F(DiskStateTest, WithWriteBehindNeitherTheStateNorTheCheckpointIsAheadOfTheLog) {
  Journal journal({}, true);
  const auto machine = open(journal).value();
  WriteBehind& writes = *machine->write_behind();
  writes.set_log(Index(2), false);
  ASSERT_TRUE(machine->apply(std::vector{entry(2, "a")}) && machine->apply(std::vector{entry(3, "b")}));
  ASSERT_TRUE(writes.work() && machine->sync());
  EXPECT_EQ(journal.synced.commands, Words{"a"});
  EXPECT_EQ(machine->stored(), Index(2)) << "a check of the log must not expect more";
  EXPECT_EQ(machine->open_snapshot().value()->info().last.index, Index(2));
  Journal again(journal.synced);
  EXPECT_EQ(open(again).value()->applied().index, Index(2));
  EXPECT_TRUE(machine->may_apply_early(entry(4, "c")));
  EXPECT_FALSE(machine->may_apply_early(addition(4)));

  ASSERT_TRUE(machine->install(send({"a", "b", "c"}, *machine)));
  writes.set_log(Index(5), false);
  ASSERT_TRUE(writes.work());
  EXPECT_EQ(writes.stored(), Index(5));
  EXPECT_EQ(journal.stored.commands, (Words{"a", "b", "c"})) << "an older write must not follow the snapshot";
}

TEST_F(DiskStateTest, ANodeAppliesEachCommandOnceAcrossPowerFailures) {
  for (const bool is_behind : {false, true}) {
    std::filesystem::remove_all(alone().directory);
    Rows rows;
    std::size_t count = 0;
    for (int start = 0; start < 4; ++start) {
      Journal journal(rows, is_behind);
      {
        const auto node = raft::Node::start(alone(), journal).value();
        for (int i = 0; i < 7; ++i) ASSERT_EQ(node->propose("a").value(), std::to_string(++count));
      }
      rows = start % 2 == 0 ? journal.stored : journal.synced;
    }
  }
}

TEST_F(DiskStateTest, WithWriteBehindAMemberServesWhileItsDiskHangsAndALostOneIsReplaced) {
  std::array<std::optional<Journal>, 3> journals;
  std::array<std::unique_ptr<raft::Node>, 3> nodes;
  const auto start = [&](int at) {
    NodeOptions options = alone();
    options.self = NodeId(at + 1);
    options.members = {testing::node_address(1), testing::node_address(2), testing::node_address(3)};
    options.directory += std::to_string(at);
    nodes.at(at) = raft::Node::start(options, journals.at(at).emplace(Rows(), true)).value();
  };
  for (const int at : {0, 1, 2}) start(at);
  ASSERT_TRUE(nodes[0]->propose("first"));
  journals[0]->is_disk_hanging = true;
  for (int i = 2; i <= 30; ++i) EXPECT_EQ(nodes[0]->propose("a").value_or("failed"), std::to_string(i));
  EXPECT_TRUE(nodes[0]->read([&] { EXPECT_EQ(journals[0]->commands.size(), 30U); }));
  journals[0]->is_disk_hanging = false;
  journals[0]->is_disk_hanging.notify_all();

  nodes[1].reset();
  std::filesystem::remove_all(alone().directory + "1");
  start(1);
  EXPECT_EQ(nodes[1]->propose("last").value(), "31");
}

/// Three nodes, each with its own Journal.
class DiskStateCluster : public DiskStateTest {
 protected:
  void start(std::size_t at, const Rows& rows) {
    nodes_.at(at).reset();
    NodeOptions options = alone();
    options.replica.compaction = {};
    options.log = [this](LogLevel /*level*/, std::string_view line) {
      if (line.contains("initial data")) has_met_other_data_ = true;
    };
    options.self = NodeId(at + 1);
    options.members = {testing::node_address(1), testing::node_address(2), testing::node_address(3)};
    options.directory += std::to_string(at);
    nodes_.at(at) = raft::Node::start(options, journals_.at(at).emplace(rows)).value();
  }
  Words commands_of(std::size_t at) {
    Words commands;
    EXPECT_TRUE(testing::eventually(
        [&] { return nodes_.at(at)->read([&] { commands = journals_.at(at)->commands; }).has_value(); }));
    return commands;
  }
  [[nodiscard]] long copies_of(std::size_t at) const {
    return std::ranges::count_if(
        std::filesystem::directory_iterator(alone().directory + std::to_string(at)),
        [](const auto& file) { return file.path().string().contains("state.replaced-at-"); });
  }

  std::atomic<bool> has_met_other_data_ = false;
  std::array<std::optional<Journal>, 3> journals_;
  std::array<std::unique_ptr<raft::Node>, 3> nodes_;
};

TEST_F(DiskStateCluster, ALostStateGetsBackTheDataWithWhichTheClusterHasBegun) {
  for (const std::size_t at : {0U, 1U, 2U}) start(at, {{"initial"}, Index(1)});
  ASSERT_TRUE(nodes_[2]->propose("a"));
  start(2, {});
  EXPECT_EQ(commands_of(2), (Words{"initial", "a"}));
  EXPECT_EQ(copies_of(2), 0);
}

TEST_F(DiskStateCluster, NodesWithDifferentInitialDataBootstrapNoCluster) {
  for (const std::size_t at : {0U, 1U}) start(at, {{"initial"}, Index(1)});
  for (const Rows& other : {Rows(), Rows{{"other"}, Index(1)}}) {
    start(2, other);
    ASSERT_TRUE(testing::eventually([&] { return has_met_other_data_.exchange(false); }));
    for (const auto& node : nodes_) EXPECT_FALSE(node->leader());
  }
  start(2, {{"initial"}, Index(1)});
  EXPECT_EQ(commands_of(2), Words{"initial"});
}

TEST_F(DiskStateTest, QueuesThatAreTooShortForANodeAreRefused) {
  NodeOptions without_held = alone();
  without_held.replica.held_proposals_max = 0;
  NodeOptions without_inbox = alone();
  without_inbox.replica.inbox_items_max = 1;
  Journal journal;
  for (const NodeOptions& options : {without_held, without_inbox})
    EXPECT_EQ(raft::Node::start(options, journal).error().code, ErrorCode::kInvalidArgument);
}

TEST_F(DiskStateCluster, TheStateOfAnotherClusterIsCopiedBeforeItIsReplaced) {
  for (const std::size_t at : {0U, 1U, 2U}) start(at, {});
  for (const std::size_t at : {0U, 1U, 2U}) ASSERT_TRUE(nodes_.at(at)->propose("a"));
  start(2, {{"foreign"}, Index(1000)});
  EXPECT_EQ(commands_of(2), (Words{"a", "a", "a"}));
  EXPECT_EQ(copies_of(2), 1);
}

TEST_F(DiskStateTest, ANewClusterRefusesTheStateOfAnEarlierOne) {
  Journal old({{"a"}, Index(9)});
  for (int start = 0; start < 2; ++start)
    EXPECT_EQ(raft::Node::start(alone(), old).error().code, ErrorCode::kMismatch);
  Journal kept({{"a"}, Index(1)});
  EXPECT_EQ(raft::Node::start(alone(), kept).value()->propose("b").value(), "2");
}

TEST_F(DiskStateTest, AnErrorOfTheStateStopsTheNode) {
  std::promise<Error> failure;
  NodeOptions options = alone();
  options.failed = [&](const Error& error) { failure.set_value(error); };
  Journal journal;
  const auto node = raft::Node::start(options, journal).value();
  EXPECT_EQ(node->propose("fails").error().code, ErrorCode::kIo);
  EXPECT_EQ(failure.get_future().get().where, "journal");
}

}  // namespace
}  // namespace raft::disk_state_test
