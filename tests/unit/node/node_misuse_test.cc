// Programs that call a Node from its callbacks, use its driver, have a slow state, or set extreme options.
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <future>
#include <latch>

#include "libraft/node/node.h"
#include "tests/support/temporary_directory.h"
#include "tests/support/wait_limit.h"
#include "tests/unit/node/node_support.h"

namespace raft::node_misuse_test {
namespace {

using std::chrono::milliseconds;

struct Count final : MemoryState {
  std::string apply(std::string_view /*command*/) override { return std::to_string(++value); }
  [[nodiscard]] std::string save() const override {
    if (on_save) on_save();
    return std::to_string(value);
  }
  Result<void> load(std::string_view saved) override {
    value = std::stoi(std::string(saved));
    return {};
  }
  int value = 0;
  std::function<void()> on_save;
};

class NodeMisuseTest : public ::testing::Test {
 protected:
  void start() { node_ = raft::Node::start(options_, count_).value(); }

  const testing::TemporaryDirectory directory_;
  NodeOptions options_{.self = NodeId(1),
                       .members = {{NodeId(1), {{"127.0.0.1", 0}}}},
                       .directory = directory_.path() + "/node",
                       .request_timeout = testing::kWaitLimit};
  Count count_;
  std::unique_ptr<raft::Node> node_;
};

TEST_F(NodeMisuseTest, TheDriverOfANodeTakesNoWorkFromTheProgram) {
  start();
  ASSERT_TRUE(node_->propose("a"));
  Driver& driver = node_->driver();
  EXPECT_FALSE(driver.propose(std::make_shared<const std::string>("a")));
  EXPECT_FALSE(driver.read(1));
  EXPECT_FALSE(driver.read_for(1, NodeId(2), Term(1)));
  driver.stop();
  EXPECT_EQ(node_->propose("b").value(), "2");
}

TEST_F(NodeMisuseTest, ACallThatWaitsFailsInACallbackAndInAReader) {
  start();
  int calls = 0;
  const auto misuse = [&] {
    EXPECT_EQ(node_->propose("b").error().code, ErrorCode::kInvalidArgument);
    EXPECT_EQ(node_->read([] {}).error().code, ErrorCode::kInvalidArgument);
    EXPECT_EQ(node_->add_member({NodeId(2), {{"127.0.0.1", 1}}}).error().code, ErrorCode::kInvalidArgument);
    EXPECT_EQ(node_->remove_member(NodeId(1)).error().code, ErrorCode::kInvalidArgument);
    return std::to_string(++calls);
  };
  std::latch ended(2);
  const auto done = [&](const Result<std::string>&) {
    misuse();
    ended.count_down();
  };
  node_->propose("a", done);
  node_->read(misuse, done);
  ended.wait();
  EXPECT_TRUE(node_->read(misuse));
  EXPECT_EQ(calls, 4);
  EXPECT_EQ(node_->propose("c").value(), "2");
}

TEST_F(NodeMisuseTest, ACallbackMayStopTheNodeAndAChainOfAnyLengthEnds) {
  start();
  constexpr int kLength = 200'000;
  int calls = 0;
  int successes = 0;
  std::latch ended(1);
  raft::Node::Done next;
  next = [&](const Result<std::string>& result) {
    if (result && ++successes == 3) node_->stop();
    ++calls == kLength ? ended.count_down() : node_->propose("a", next);
  };
  node_->propose("a", next);
  ended.wait();
  EXPECT_GE(successes, 3);
  EXPECT_EQ(node_->propose("a").error().code, ErrorCode::kCancelled);
  node_->stop();
}

TEST_F(NodeMisuseTest, ACallbackMayRetryARefusedRequestUntilThereIsRoom) {
  options_.replica.held_reads_max = 1;
  start();
  const auto reader = [] { return std::string(); };
  int refusals = 0;
  std::latch ended(1);
  raft::Node::Done retry;
  retry = [&](const Result<std::string>& result) {
    if (result) return ended.count_down();
    ++refusals;
    node_->read(reader, retry);
  };
  node_->propose("a", [&](const Result<std::string>&) {
    node_->read(reader, nullptr);  // takes the room, and needs this thread to end
    node_->read(reader, retry);
  });
  ended.wait();
  EXPECT_GE(refusals, 1);
  node_->stop();
}

TEST_F(NodeMisuseTest, ReadsTimeOutDuringASlowSave) {
  options_.request_timeout = milliseconds(200);
  options_.replica.compaction = {.entries = 3, .keep_entries = 0};
  std::atomic<bool> is_saving = false;
  std::latch may_end(1);
  count_.on_save = [&] {
    is_saving = true;
    may_end.wait();
  };
  start();
  while (!is_saving) static_cast<void>(node_->propose("a"));
  EXPECT_EQ(node_->read([] { FAIL(); }).error().code, ErrorCode::kTimeout);
  std::promise<Result<std::string>> read;
  node_->read([] { return std::string(); },
              [&](Result<std::string> result) { read.set_value(std::move(result)); });
  EXPECT_EQ(read.get_future().get().error().code, ErrorCode::kTimeout);
  may_end.count_down();
  node_->stop();
}

/// Adds copies of `usual` in which one field is 0, negative, or the highest value of its type.
template <class Number>
void add_extremes(std::vector<std::pair<std::string, NodeOptions>>& cases, NodeOptions& usual, Number& field,
                  const std::string& name) {
  const Number before = field;
  std::vector<Number> values{Number(0)};
  if constexpr (std::is_integral_v<Number>) {
    values.push_back(std::numeric_limits<Number>::max());
  } else {
    values.insert(values.end(), {Number::max(), Number::min(), Number(-1)});
  }
  for (std::size_t i = 0; i < values.size(); ++i) {
    field = values[i];
    cases.emplace_back(name + ", value " + std::to_string(i), usual);
  }
  field = before;
}

/// The cluster begins with one node, and adds a second one, which needs a snapshot.
void expect_works_or_is_refused(const std::string& name, NodeOptions options, int cluster) {
  SCOPED_TRACE(name);
  options.directory += name;
  options.members = {testing::node_address(1, cluster)};
  Count count;
  const auto node = raft::Node::start(options, count);
  if (!node) {
    EXPECT_EQ(node.error().code, ErrorCode::kInvalidArgument) << node.error().text();
    return;
  }
  ASSERT_TRUE(testing::eventually([&] { return (*node)->propose("a"); }));
  options.self = NodeId(2);
  options.members.push_back(testing::node_address(2, cluster));
  options.directory += " joined";
  options.joins = true;
  ASSERT_TRUE(testing::eventually([&] { return (*node)->add_member(options.members.back()); }));
  Count other;
  const auto joined = raft::Node::start(options, other).value();
  ASSERT_TRUE(testing::eventually([&] { return joined->driver().membership().is_voter(NodeId(2)); }));
  ASSERT_TRUE(testing::eventually([&] { return joined->propose("b"); }));
  ASSERT_TRUE(testing::eventually([&] { return joined->read([&] { EXPECT_GE(other.value, 2); }); }));
}

TEST_F(NodeMisuseTest, EveryOptionWithAnExtremeValueWorksOrIsRefused) {
  ReplicaOptions& replica = options_.replica;
  CoreOptions& core = replica.core;
  CompactionOptions& compaction = replica.compaction;
  SnapshotOptions& snapshots = replica.snapshots;
  options_.request_timeout = milliseconds(2000);
  replica.tick = milliseconds(2);
  core = {.election_ticks = 40, .election_jitter_ticks = 10, .heartbeat_ticks = 2};
  std::vector<std::pair<std::string, NodeOptions>> cases;
  const auto vary = [&](const std::string& group, auto&... fields) {
    int position = 0;
    (add_extremes(cases, options_, fields, group + " " + std::to_string(position++)), ...);
  };
  vary("node", options_.cluster_id, options_.request_timeout, options_.bootstrap_expect);
  vary("replica", replica.tick, replica.held_proposals_max, replica.held_ticks_max, replica.read_retry_ticks,
       replica.held_reads_max, replica.applying_bytes_max, replica.inbox_items_max);
  vary("core", core.election_ticks, core.election_jitter_ticks, core.heartbeat_ticks, core.append_bytes_max,
       core.inflight_messages_max, core.inflight_bytes_max, core.cache_bytes_max, core.reads_max,
       core.caught_up_entries, core.disk_stall_ticks, core.election_priority, core.tick);
  vary("compaction", compaction.entries, compaction.bytes, compaction.keep_entries, compaction.keep_bytes);
  vary("snapshots", snapshots.chunk_bytes, snapshots.window_chunks, snapshots.transit_ticks,
       snapshots.bytes_per_tick, snapshots.transfers_max, snapshots.probe_ticks, snapshots.give_up_ticks);
  std::atomic<std::size_t> next = 0;
  std::array<std::jthread, 6> threads;  // the nodes mostly wait
  for (std::jthread& thread : threads) {
    thread = std::jthread([&] {
      for (std::size_t at = next++; at < cases.size(); at = next++)
        expect_works_or_is_refused(cases[at].first, cases[at].second, static_cast<int>(at));
    });
  }
}

TEST_F(NodeMisuseTest, AMemberThatIsListedTwiceIsRefused) {
  options_.members.push_back({NodeId(1), {{"127.0.0.1", 1}}});
  EXPECT_EQ(raft::Node::start(options_, count_).error().code, ErrorCode::kInvalidArgument);
}

}  // namespace
}  // namespace raft::node_misuse_test
