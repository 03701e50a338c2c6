#include "libraft/node/node.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <future>
#include <map>
#include <thread>

#include "libraft/node/completion.h"
#include "tests/support/temporary_directory.h"
#include "tests/support/wait_limit.h"

namespace raft {
namespace {

class Text final : public MemoryState {
 public:
  std::string apply(std::string_view command) override {
    text += command;
    applied_by = std::this_thread::get_id();
    return text;
  }
  [[nodiscard]] std::string save() const override { return text; }
  [[nodiscard]] Result<void> load(std::string_view saved) override {
    text = saved;
    return {};
  }
  std::string text;
  std::thread::id applied_by;
};

/// Member 1 of a cluster whose other members, if any, cannot be reached.
NodeOptions options(const std::string& directory, std::uint64_t members) {
  NodeOptions options;
  options.self = NodeId(1);
  options.members.push_back({NodeId(1), {{"127.0.0.1", 0}}});
  for (std::uint64_t id = 2; id <= members; ++id) options.members.push_back({NodeId(id), {{"127.0.0.1", 1}}});
  options.directory = directory + "/not/there/yet";
  options.replica.core.election_ticks = 10;
  options.replica.core.election_jitter_ticks = 5;
  options.replica.core.heartbeat_ticks = 2;
  return options;
}

TEST(NodeTest, CommandsCanBeReadAfterARestart) {
  const testing::TemporaryDirectory directory;
  {
    Text text;
    const auto node = raft::Node::start(options(directory.path(), 1), text).value();
    EXPECT_EQ(node->propose("a").value(), "a");
    EXPECT_EQ(node->propose("b").value(), "ab");
    EXPECT_EQ(node->leader(), NodeId(1));
  }
  Text text;
  const auto node = raft::Node::start(options(directory.path(), 1), text).value();
  std::string seen;
  ASSERT_TRUE(node->read([&] { seen = text.text; }));
  EXPECT_EQ(seen, "ab");
}

TEST(NodeTest, ReadsWithCallbacksSeeEarlierCommandsAndRunOnTheThreadThatApplies) {
  const testing::TemporaryDirectory directory;
  Text text;
  const auto node = raft::Node::start(options(directory.path(), 1), text).value();
  ASSERT_TRUE(node->propose("a"));
  std::vector<std::promise<Result<std::string>>> results(100);
  for (auto& result : results) {
    node->read(
        [&] {
          EXPECT_EQ(std::this_thread::get_id(), text.applied_by);
          return text.text;
        },
        [&result](Result<std::string> seen) { result.set_value(std::move(seen)); });
  }
  for (auto& result : results) EXPECT_EQ(result.get_future().get().value_or("failed"), "a");
  node->stop();
}

TEST(NodeTest, ARequestNeedsNoCallback) {
  const testing::TemporaryDirectory directory;
  Text text;
  const auto node = raft::Node::start(options(directory.path(), 1), text).value();
  ASSERT_TRUE(node->propose("a"));
  node->propose("b", nullptr);
  ASSERT_TRUE(node->propose("c"));
  std::promise<std::string> seen;
  node->read(
      [&] {
        seen.set_value(text.text);
        return std::string();
      },
      nullptr);
  EXPECT_EQ(seen.get_future().get(), "abc");
  node->stop();
}

TEST(NodeTest, EveryWaiterOfABatchIsWoken) {
  for (const std::size_t count : {0U, 1U, 2U, 3U, 8U}) {
    std::vector<Completion> completions(count);
    std::atomic<std::size_t> woken = 0;
    std::vector<std::jthread> threads;
    threads.reserve(count);
    for (Completion& one : completions) {
      threads.emplace_back([&woken, &one] {
        one.wait();
        ++woken;
      });
    }
    {
      const Completion::Batch batch;
      for (Completion& one : completions) one.signal();
      EXPECT_EQ(woken, 0U);
    }
    threads.clear();
    EXPECT_EQ(woken, count);
  }
}

TEST(NodeTest, AReadThatFailsDoesNotCallItsReader) {
  const testing::TemporaryDirectory directory;
  Text text;
  NodeOptions two = options(directory.path(), 2);
  two.request_timeout = testing::kWaitLimit;
  const auto node = raft::Node::start(two, text).value();
  std::vector<ErrorCode> codes;
  int readers = 0;
  const auto reader = [&] { return std::to_string(++readers); };
  const auto keep = [&](const Result<std::string>& result) { codes.push_back(result.error().code); };
  node->read(reader, keep);
  node->stop();
  node->read(reader, keep);
  EXPECT_EQ(codes, (std::vector{ErrorCode::kCancelled, ErrorCode::kCancelled}));
  EXPECT_EQ(readers, 0);
}

TEST(NodeTest, OnlyALimitedNumberOfReadsWaitForABusyState) {
  const testing::TemporaryDirectory directory;
  Text text;
  NodeOptions one = options(directory.path(), 1);
  one.request_timeout = testing::kWaitLimit;
  one.replica.held_reads_max = 2;
  std::promise<void> has_begun;
  std::promise<void> may_end;
  std::atomic<int> refused = 0;
  const auto count = [&](const Result<std::string>& result) {
    if (!result && result.error().code == ErrorCode::kUnavailable) ++refused;
  };
  const auto node = raft::Node::start(one, text).value();
  ASSERT_TRUE(node->propose("a"));
  node->read(
      [&] {
        has_begun.set_value();
        may_end.get_future().wait();
        return text.text;
      },
      count);
  has_begun.get_future().wait();
  for (int i = 0; i < 5; ++i) node->read([&] { return text.text; }, count);
  EXPECT_EQ(refused, 3);
  may_end.set_value();
}

TEST(NodeTest, CommandsOfSeveralThreadsSurviveSnapshotsAndARestart) {
  const testing::TemporaryDirectory directory;
  NodeOptions one = options(directory.path(), 1);
  one.request_timeout = testing::kWaitLimit;
  one.replica.compaction = {.entries = 10, .keep_entries = 2};
  Text before;
  {
    const auto node = raft::Node::start(one, before).value();
    std::vector<std::jthread> threads;
    for (const char* const command : {"a", "b", "c"}) {
      threads.emplace_back([&node, command] {
        for (int i = 0; i < 20; ++i) EXPECT_TRUE(node->propose(command) && node->read([] {}));
      });
    }
  }
  Text after;
  const auto node = raft::Node::start(one, after).value();
  EXPECT_TRUE(node->read([&] { EXPECT_EQ(after.text, before.text); }));
  EXPECT_EQ(before.text.size(), 60U);
}

TEST(NodeTest, WithoutAMajorityCommandsAndReadsTimeOut) {
  const testing::TemporaryDirectory directory;
  NodeOptions two = options(directory.path(), 2);
  two.request_timeout = std::chrono::milliseconds(50);
  Text text;
  const auto node = raft::Node::start(two, text).value();
  EXPECT_EQ(node->propose("a").error().code, ErrorCode::kTimeout);
  EXPECT_EQ(node->read([] { FAIL(); }).error().code, ErrorCode::kTimeout);
  EXPECT_EQ(text.text, "");
}

TEST(NodeTest, PendingCommandsAreCancelledWhenTheNodeStops) {
  const testing::TemporaryDirectory directory;
  Text text;
  const auto node = raft::Node::start(options(directory.path(), 2), text).value();
  std::vector<ErrorCode> codes;
  const auto keep = [&](const Result<std::string>& result) { codes.push_back(result.error().code); };
  node->propose("a", keep);
  node->stop();
  node->propose("b", keep);
  EXPECT_EQ(codes, (std::vector{ErrorCode::kCancelled, ErrorCode::kCancelled}));
}

TEST(NodeTest, OptionsThatDoNotContainTheNodeAreRejected) {
  const testing::TemporaryDirectory directory;
  NodeOptions wrong = options(directory.path(), 1);
  wrong.self = NodeId(4);
  Text text;
  const auto node = raft::Node::start(wrong, text);
  ASSERT_FALSE(node);
  EXPECT_EQ(node.error().code, ErrorCode::kInvalidArgument);
}

/// Nodes that begin with member 1 alone.
class NodeMembersTest : public ::testing::Test {
 protected:
  /// Each process has a loopback address of its own, so the ports are free.
  static PeerAddress address(std::uint64_t id) {
    const auto pid = static_cast<unsigned>(::getpid());
    const std::string host = "127." + std::to_string(1 + (pid >> 16U)) + "." +
                             std::to_string((pid >> 8U) & 255U) + "." + std::to_string(pid & 255U);
    return {NodeId(id), {{host, static_cast<std::uint16_t>(19'000 + id)}}};
  }

  /// The options of a member list only itself and those before it.
  void start(std::uint64_t id) {
    running_.erase(id);
    NodeOptions own;
    own.self = NodeId(id);
    for (std::uint64_t member = 1; member <= id; ++member) own.members.push_back(address(member));
    own.directory = directory_.path() + "/" + std::to_string(id);
    own.joins = id > 1;
    own.request_timeout = std::chrono::seconds(1);
    own.replica.core.election_ticks = 30;
    own.replica.core.election_jitter_ticks = 15;
    own.replica.core.heartbeat_ticks = 2;
    running_[id].node = raft::Node::start(own, running_[id].text).value();
  }
  raft::Node& node(std::uint64_t id) { return *running_.at(id).node; }

  /// Repeats `attempt` until it succeeds, because a leader can be missing or change at any time.
  template <class Attempt>
  static bool eventually(Attempt attempt) {
    const auto limit = std::chrono::steady_clock::now() + testing::kWaitLimit;
    while (!attempt()) {
      if (std::chrono::steady_clock::now() > limit) return false;
      std::this_thread::yield();
    }
    return true;
  }
  bool has_voters(std::uint64_t id, const std::vector<NodeId>& voters) {
    return eventually([&] { return node(id).driver().membership() == Membership{.voters = voters}; });
  }
  std::string text_of(std::uint64_t id) {
    std::string seen;
    EXPECT_TRUE(eventually([&] { return node(id).read([&] { seen = running_.at(id).text.text; }); }));
    return seen;
  }
  ErrorCode refusal(const std::function<Result<void>()>& change) {
    Result<void> result;
    EXPECT_TRUE(
        eventually([&] { return (result = change()) || result.error().code != ErrorCode::kTimeout; }));
    return result ? ErrorCode::kTimeout : result.error().code;
  }

  struct Running {
    Text text;
    std::unique_ptr<raft::Node> node;
  };
  const testing::TemporaryDirectory directory_;
  std::map<std::uint64_t, Running> running_;
};

TEST_F(NodeMembersTest, MembersAreAddedAndRemovedAndKnownAfterARestart) {
  start(1);
  ASSERT_TRUE(eventually([&] { return node(1).add_member(address(2)); }));
  ASSERT_TRUE(eventually([&] { return node(1).propose("a"); })) << "member 2 is not needed before it runs";
  const std::string text = text_of(1);
  start(2);
  ASSERT_TRUE(eventually([&] { return node(2).add_member(address(3)); }));
  start(3);
  ASSERT_TRUE(has_voters(3, {NodeId(1), NodeId(2), NodeId(3)}));
  EXPECT_EQ(text_of(3), text);
  EXPECT_FALSE(text.empty());
  EXPECT_EQ(text.find_first_not_of('a'), std::string::npos) << "the program does not see the changes";

  ASSERT_TRUE(eventually([&] { return node(3).remove_member(NodeId(1)); }));
  running_.clear();
  start(2);  // its options do not have member 3
  start(3);
  EXPECT_TRUE(eventually([&] { return node(2).propose("b"); }));
  EXPECT_TRUE(text_of(3).starts_with(text + "b"));
  EXPECT_TRUE(has_voters(2, {NodeId(2), NodeId(3)}));
  EXPECT_EQ(node(2).members(), (std::vector{address(2), address(3)}));
}

TEST_F(NodeMembersTest, InvalidChangesAreRefused) {
  start(1);
  raft::Node& one = node(1);
  EXPECT_EQ(refusal([&] { return one.remove_member(NodeId(1)); }), ErrorCode::kInvalidArgument);
  EXPECT_EQ(refusal([&] { return one.remove_member(NodeId(2)); }), ErrorCode::kNotFound);
  EXPECT_EQ(refusal([&] { return one.add_member({NodeId(2), {}}); }), ErrorCode::kInvalidArgument);
  EXPECT_EQ(refusal([&] { return one.add_member(address(0)); }), ErrorCode::kInvalidArgument);
  EXPECT_EQ(refusal([&] { return one.add_member({NodeId(1), address(2).endpoints}); }),
            ErrorCode::kAlreadyExists);
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(eventually([&] { return one.add_member(address(2)); }));
  EXPECT_EQ(refusal([&] { return one.remove_member(NodeId(1)); }), ErrorCode::kUnavailable)
      << "the only voter";
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(eventually([&] { return one.remove_member(NodeId(2)); }));
  EXPECT_EQ(refusal([&] { return one.add_member(address(2)); }), ErrorCode::kAlreadyExists);
  EXPECT_EQ(one.members(), std::vector{address(1)});
}

TEST_F(NodeMembersTest, ANewMemberNeedsAPortOfItsOwn) {
  start(1);
  const auto add = [&](const std::vector<Endpoint>& endpoints) {
    return refusal([&] { return node(1).add_member({NodeId(3), endpoints}); });
  };
  const Endpoint free = address(3).endpoints.front();
  const std::uint16_t port = address(2).endpoints.front().port;
  EXPECT_EQ(add({free, {free.host, 0}}), ErrorCode::kInvalidArgument);
  EXPECT_EQ(add(address(1).endpoints), ErrorCode::kAlreadyExists);
  ASSERT_TRUE(eventually([&] { return node(1).add_member({NodeId(2), {{"localhost", port}}}); }));
  EXPECT_EQ(add({free, {"LOCALHOST", port}}), ErrorCode::kAlreadyExists)
      << "a learner's, in another spelling";
  EXPECT_EQ(node(1).members().size(), 2);
  ASSERT_TRUE(eventually([&] { return node(1).remove_member(NodeId(2)); }));
  EXPECT_TRUE(eventually([&] { return node(1).add_member({NodeId(3), {{"localhost", port}}}); }));
}

}  // namespace
}  // namespace raft
