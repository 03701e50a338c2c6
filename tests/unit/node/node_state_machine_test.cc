#include "libraft/node/node_state_machine.h"

#include <gtest/gtest.h>
#include <leveldb/env.h>

#include <future>
#include <map>

#include "libraft/disk/disk_env.h"
#include "tests/support/temporary_directory.h"
#include "tests/support/wait_limit.h"

namespace raft {
namespace {

/// Concatenates all commands.
class TextState final : public MemoryState {
 public:
  std::string apply(std::string_view command) override {
    text += command;
    return text;
  }
  [[nodiscard]] std::string save() const override { return text; }
  [[nodiscard]] Result<void> load(std::string_view saved) override {
    text = saved;
    return {};
  }
  std::string text;
};

Entry command(std::uint64_t index, std::string_view word) {
  return {.index = Index(index),
          .term = Term(1),
          .type = EntryType::kCommand,
          .payload = std::make_shared<const std::string>(encode_command({.run = 7, .number = index}, word))};
}

/// Calls a function before it creates a file.
class ObservedEnv final : public leveldb::EnvWrapper {
 public:
  using leveldb::EnvWrapper::EnvWrapper;
  leveldb::Status NewWritableFile(const std::string& path, leveldb::WritableFile** file) override {
    if (before_creation) std::exchange(before_creation, nullptr)();
    return target()->NewWritableFile(path, file);
  }
  std::function<void()> before_creation;
};

class NodeStateMachineTest : public ::testing::Test {
 protected:
  static constexpr EntryId kInitialBase{Index(1), Term(1)};

  /// Opens the state machine of a member whose log starts after `base`.
  Result<std::unique_ptr<NodeStateMachine>> open(TextState& text_state, std::uint64_t base = 1) {
    return NodeStateMachine::open(
        {.env = env_.get(),
         .directory = directory_.path(),
         .log_base = {Index(base), Term(1)},
         .initial_state = {kInitialBase, {.index = kInitialBase.index, .members = {.voters = {NodeId(1)}}}}},
        text_state, [this](CommandId id, Result<std::string> result) {
          results_[id.number] = std::move(result).value();
        });
  }

  /// Sends a snapshot from `from` to `to`, up to the point where the log of `to` decides whether to accept
  /// it.
  static std::unique_ptr<SnapshotSink> transfer(NodeStateMachine& from, NodeStateMachine& to) {
    auto source = from.open_snapshot().value();
    auto sink = to.receive_snapshot({.from = NodeId(1), .transfer = 1, .last = source->info().last}).value();
    for (std::string chunk = source->read(3).value(); !chunk.empty(); chunk = source->read(3).value()) {
      EXPECT_TRUE(sink->write(chunk));
    }
    EXPECT_EQ(sink->finish().value(), source->info());
    return sink;
  }

  /// Creates another member that has applied three commands.
  std::unique_ptr<NodeStateMachine> advanced(TextState& text_state) {
    auto machine = NodeStateMachine::open(
                       {.env = env_.get(),
                        .directory = other_.path(),
                        .log_base = kInitialBase,
                        .initial_state = {kInitialBase, {.index = kInitialBase.index, .members = {}}}},
                       text_state, [](CommandId, const Result<std::string>&) {})
                       .value();
    EXPECT_TRUE(machine->apply(std::vector{command(2, "a"), command(3, "b"), command(4, "c")}));
    return machine;
  }

  const testing::TemporaryDirectory directory_;
  const testing::TemporaryDirectory other_;
  const std::unique_ptr<leveldb::Env> disk_ = make_disk_env({});
  const std::unique_ptr<ObservedEnv> env_ = std::make_unique<ObservedEnv>(disk_.get());
  std::map<std::uint64_t, std::string> results_;
};

TEST_F(NodeStateMachineTest, ResultsAreReturnedWithTheNumbersOfTheirCommands) {
  TextState text_state;
  const auto machine = open(text_state).value();
  ASSERT_TRUE(machine->apply(std::vector{command(2, "a"), command(3, "b")}));
  EXPECT_EQ(results_, (std::map<std::uint64_t, std::string>{{2, "a"}, {3, "ab"}}));
}

TEST_F(NodeStateMachineTest, ARestartBeginsWithTheSyncedState) {
  TextState text_state;
  {
    const auto machine = open(text_state).value();
    ASSERT_TRUE(machine->apply(std::vector{command(2, "a"), command(3, "b")}));
    ASSERT_TRUE(machine->sync());
    ASSERT_TRUE(machine->apply(std::vector{command(4, "c")}));
  }
  TextState again;
  const auto machine = open(again, 3).value();
  EXPECT_EQ(again.text, "ab");
  EXPECT_EQ(machine->applied().index, Index(3));
  EXPECT_EQ(machine->configuration().members.voters, std::vector{NodeId(1)});
}

TEST_F(NodeStateMachineTest, CommandsAreAppliedWhileTheFileIsWrittenAndAreNotInIt) {
  TextState text_state;
  const auto machine = open(text_state).value();
  ASSERT_TRUE(machine->syncs_while_applying());
  ASSERT_TRUE(machine->apply(std::vector{command(2, "a")}));
  std::future<Result<void>> applied;
  env_->before_creation = [&] {
    applied = std::async(std::launch::async, [&] { return machine->apply(std::vector{command(3, "b")}); });
    EXPECT_EQ(applied.wait_for(testing::kWaitLimit), std::future_status::ready);
  };
  ASSERT_TRUE(machine->sync());
  ASSERT_TRUE(applied.get());
  TextState again;
  EXPECT_EQ(open(again).value()->applied().index, Index(2));
  EXPECT_EQ(again.text, "a");
}

TEST_F(NodeStateMachineTest, AnOlderStateThatIsBeingWrittenDoesNotReplaceAReceivedOne) {
  TextState there;
  TextState here;
  const auto to = open(here).value();
  auto sink = transfer(*advanced(there), *to);
  std::future<Result<void>> installed;
  env_->before_creation = [&] {
    installed = std::async(std::launch::async, [&] { return to->install(std::move(sink)); });
    installed.wait_for(std::chrono::milliseconds(20));  // gives it a chance to overtake
  };
  ASSERT_TRUE(to->sync());
  ASSERT_TRUE(installed.get());
  TextState again;
  ASSERT_TRUE(open(again, 4));
  EXPECT_EQ(again.text, "abc");
}

TEST_F(NodeStateMachineTest, TheCheckFindsDamageWhereverThePiecesOfTheFileEnd) {
  constexpr std::size_t kPiece = 512U << 10U;
  const std::string path = directory_.path() + "/state";
  TextState text_state;
  const auto machine = open(text_state).value();
  const auto saved_with = [&](std::size_t state_bytes) {
    text_state.text.assign(state_bytes, 'x');
    std::string file;
    EXPECT_TRUE(machine->sync() && leveldb::ReadFileToString(env_.get(), path, &file).ok());
    return file;
  };
  const auto is_damage = [&](const std::string& file) {
    EXPECT_TRUE(leveldb::WriteStringToFile(env_.get(), file, path).ok());
    const auto verified = machine->verify_file(*env_);
    return !verified && verified.error().code == ErrorCode::kCorruption;
  };
  const std::size_t other_bytes = saved_with(kPiece).size() - kPiece;
  for (const std::size_t size : {kPiece, kPiece + 7, kPiece + 8, kPiece + 9, 9 * kPiece}) {
    std::string file = saved_with(size - other_bytes);
    EXPECT_TRUE(machine->verify_file(*env_)) << size;
    TextState loaded;
    EXPECT_TRUE(open(loaded) && loaded.text == text_state.text) << size;
    EXPECT_TRUE(is_damage(file.substr(0, file.size() - 1))) << size;
    file[size - 9] ^= 1;
    EXPECT_TRUE(is_damage(file)) << size;
  }
  EXPECT_TRUE(is_damage(""));
}

TEST_F(NodeStateMachineTest, AReceivedSnapshotReplacesTheState) {
  TextState there;
  TextState here;
  const auto from = advanced(there);
  const auto to = open(here).value();
  ASSERT_TRUE(to->install(transfer(*from, *to)));
  EXPECT_EQ(here.text, "abc");
  EXPECT_EQ(to->applied().index, Index(4));
  TextState again;
  ASSERT_TRUE(open(again, 4));
  EXPECT_EQ(again.text, "abc");
}

TEST_F(NodeStateMachineTest, AfterACrashAReceivedSnapshotIsValidIfTheLogAcceptedIt) {
  TextState there;
  TextState here;
  const auto from = advanced(there);
  const std::string received = directory_.path() + "/state.received";
  std::string bytes;
  {
    const auto to = open(here).value();
    const auto sink = transfer(*from, *to);
    ASSERT_TRUE(leveldb::ReadFileToString(env_.get(), received, &bytes).ok());
    sink->discard();
  }
  EXPECT_FALSE(env_->FileExists(received)) << "a snapshot that is discarded is removed";

  transfer(*from, *open(here).value());  // as after a fatal error, the sink is only destroyed
  TextState accepted;
  ASSERT_TRUE(open(accepted, 4));
  EXPECT_EQ(accepted.text, "abc");

  env_->RemoveFile(directory_.path() + "/state");
  ASSERT_TRUE(leveldb::WriteStringToFile(env_.get(), bytes.substr(0, 9), received).ok());
  TextState refused;
  ASSERT_TRUE(open(refused, 1));
  EXPECT_EQ(refused.text, "");
  EXPECT_FALSE(env_->FileExists(received));
}

TEST_F(NodeStateMachineTest, AReceivedSnapshotHasNoLimitAndIsNotKeptInMemory) {
  /// Counts the bytes instead of writing them.
  struct CountingEnv final : leveldb::EnvWrapper {
    struct File final : leveldb::WritableFile {
      explicit File(std::uint64_t& count) : bytes(count) {}
      leveldb::Status Append(const leveldb::Slice& data) override {
        bytes += data.size();
        return {};
      }
      leveldb::Status Close() override { return {}; }
      leveldb::Status Flush() override { return {}; }
      leveldb::Status Sync() override { return {}; }
      std::uint64_t& bytes;
    };
    using leveldb::EnvWrapper::EnvWrapper;
    leveldb::Status NewWritableFile(const std::string& /*path*/, leveldb::WritableFile** file) override {
      *file = std::make_unique<File>(written).release();
      return {};
    }
    std::uint64_t written = 0;
  };
  CountingEnv env(disk_.get());
  TextState text_state;
  const auto machine =
      NodeStateMachine::open({.env = &env, .directory = directory_.path()}, text_state, {}).value();
  const auto sink = machine->receive_snapshot({}).value();
  const std::string chunk(1U << 20U, 'x');
  for (int i = 0; i < 5000; ++i) ASSERT_TRUE(sink->write(chunk));
  EXPECT_EQ(env.written, 5000 * chunk.size());
}

TEST_F(NodeStateMachineTest, ADamagedStateIsRefused) {
  TextState text_state;
  const std::string path = directory_.path() + "/state";
  ASSERT_TRUE(open(text_state).value()->sync());
  std::string bytes;
  ASSERT_TRUE(leveldb::ReadFileToString(env_.get(), path, &bytes).ok());
  bytes[5] ^= 1;
  ASSERT_TRUE(leveldb::WriteStringToFile(env_.get(), bytes, path).ok());
  const auto opened = open(text_state);
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code, ErrorCode::kCorruption);
}

TEST_F(NodeStateMachineTest, TheFileKeepsItsOldFormatUntilTheMembersChange) {
  const auto format = [&] {
    std::string file;
    EXPECT_TRUE(leveldb::ReadFileToString(env_.get(), directory_.path() + "/state", &file).ok());
    return file.at(0);
  };
  TextState text_state;
  const auto machine = open(text_state).value();
  ASSERT_TRUE(machine->apply(std::vector{command(2, "a")}) && machine->sync());
  EXPECT_EQ(format(), 1);
  EXPECT_EQ(machine->membership_target(), std::nullopt);

  const MemberCommand change{.member = {NodeId(2), {{"two", 2}, {"::1", 65'535}}},
                             .initial = {{NodeId(1), {{"one", 1}}}}};
  Entry add = command(3, "");
  add.payload = std::make_shared<const std::string>(encode_command({.run = 7, .number = 3}, change));
  ASSERT_TRUE(machine->apply(std::vector{add}) && machine->sync());
  EXPECT_EQ(format(), 2);
  TextState loaded;
  const auto again = open(loaded).value();
  EXPECT_EQ(loaded.text, "a");
  EXPECT_EQ(addresses_of(again->members().list()), (std::vector{change.initial.front(), change.member}));
  EXPECT_EQ(again->membership_target()->voters, (std::vector{NodeId(1), NodeId(2)}));
}

}  // namespace
}  // namespace raft
