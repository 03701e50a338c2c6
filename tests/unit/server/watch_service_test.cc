#include "libkv/server/watch_service.h"

#include <gtest/gtest.h>
#include <leveldb/env.h>

#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "libkv/machine/state_machine.h"
#include "libraft/base/waiting.h"
#include "tests/support/memory_env.h"
#include "tests/support/wait_limit.h"

namespace kv {
namespace {

using std::chrono::seconds;

/// Counts the events that it receives, and lets the test wait for them.
class Counter : public WatchSink {
 public:
  void created(const WatchCreated& created) override {
    set([&] { created_at = created.revision; });
  }
  void events(const WatchEvents& events) override {
    set([&] {
      for (const Event* event : events.events) {
        ordered = ordered && event->revision.main > last;
        last = event->revision.main;
        ++count;
      }
    });
  }
  void canceled(const WatchCanceled& canceled) override {
    set([&] { compacted = canceled.compacted; });
  }
  void progress(std::int64_t, std::int64_t revision) override {
    set([&] { notifications.push_back(revision); });
  }
  void ended(WatchEnd why) override {
    set([&] { end = why; });
  }
  [[nodiscard]] std::optional<std::string> refusal(const WatchRequest&) const override {
    ++permission_checks;
    return std::nullopt;
  }
  [[nodiscard]] std::size_t queued_bytes() const override { return 0; }

  template <class Condition>
  [[nodiscard]] bool wait(Condition condition) {
    std::unique_lock lock(mutex_);
    return changed_.wait_for(lock, raft::testing::kWaitLimit, condition);
  }

  mutable std::atomic<int> permission_checks = 0;
  std::int64_t created_at = 0;
  std::int64_t last = 0;
  std::int64_t compacted = 0;
  std::vector<std::int64_t> notifications;
  std::size_t count = 0;
  bool ordered = true;
  std::optional<WatchEnd> end;

 private:
  template <class Change>
  void set(Change change) {
    const std::lock_guard lock(mutex_);
    change();
    changed_.notify_all();
  }
  std::mutex mutex_;  // guards the public members while the watches are served
  std::condition_variable changed_;
};

template <class Condition>
bool becomes_true(Condition condition) {
  const auto until = std::chrono::steady_clock::now() + raft::testing::kWaitLimit;
  while (!condition() && std::chrono::steady_clock::now() < until) std::this_thread::yield();
  return condition();
}

/// Blocks in events() until the test releases it.
class HeldCounter final : public Counter {
 public:
  void events(const WatchEvents& events) override {
    called.count_down();
    released.wait();
    Counter::events(events);
  }

  raft::Latch called{1};
  raft::Latch released{1};
};

class WatchServiceTest : public ::testing::Test {
 protected:
  WatchServiceTest() : env_(leveldb::NewMemEnv(leveldb::Env::Default())) {
    machine_ = *KvStateMachine::open({.env = env_.get(), .path = "/snap"});
    service_ = std::make_unique<WatchService>(
        HubOptions{},
        WatchServiceCallbacks{.view = [this] { return machine_->view(); },
                              .has_leader = [] { return true; },
                              .has_diverged = [this] { return diverged_.load(); },
                              .clients_may_return = [this] { return clients_may_return_.load(); }});
    EXPECT_TRUE(service_->start());
  }

  void put(const std::string& key) { apply(PutOp{.key = key, .value = "v"}); }
  /// Applies an operation and passes the changes on, as a member does.
  void apply(const Operation& operation) {
    const raft::Index next = machine_->applied().index.next();
    raft::Entry entry{next, raft::Term(1), raft::EntryType::kCommand, nullptr};
    entry.payload = std::make_shared<const std::string>(encode_command(raft::NodeId(1), 1, operation));
    machine_->collect(service_->begin_batch());
    auto applied = machine_->apply(std::span(&entry, 1));
    ASSERT_TRUE(applied);
    AppliedBatch batch(std::span(&entry, 1), std::move(*applied), *machine_);
    service_->on_applied(batch);
  }

  std::unique_ptr<leveldb::Env> env_;
  std::unique_ptr<KvStateMachine> machine_;
  std::atomic<bool> diverged_ = false;
  std::atomic<bool> clients_may_return_ = false;
  std::unique_ptr<WatchService> service_;
};

TEST_F(WatchServiceTest, ANewWatchStartsAfterTheLastAppliedRevision) {
  put("a");
  const auto sink = std::make_shared<Counter>();
  const auto stream = service_->open(sink, {});
  ASSERT_TRUE(stream->create({.key = "a"}));
  ASSERT_TRUE(sink->wait([&] { return sink->created_at != 0; }));
  EXPECT_EQ(sink->created_at, 2);
  put("a");
  ASSERT_TRUE(sink->wait([&] { return sink->count == 1; }));
  EXPECT_EQ(sink->last, 3);
}

TEST_F(WatchServiceTest, BeforeAMoveOnlyTheWatchesThatLackTheRevisionAreToldIt) {
  const auto sink = std::make_shared<Counter>();
  const auto stream = service_->open(sink, {});
  for (const char* key : {"quiet", "busy"}) ASSERT_TRUE(stream->create({.key = key}));
  ASSERT_TRUE(stream->create({.key = "ahead", .start_revision = 9}));
  ASSERT_TRUE(becomes_true([&] { return service_->counts().watches == 3; }));
  put("busy");
  ASSERT_TRUE(sink->wait([&] { return sink->count == 1; }));
  stream->prepare_move([sink] { sink->ended(WatchEnd::kStopped); });
  ASSERT_TRUE(sink->wait([&] { return sink->end.has_value(); }));
  EXPECT_EQ(sink->notifications, std::vector<std::int64_t>{2});
}

TEST_F(WatchServiceTest, AMovedWatchCanComeBackForAWhileAfterACompaction) {
  const auto resume = [&](const std::shared_ptr<Counter>& sink) {
    const auto stream = service_->open(sink, {});
    return stream->create({.key = "a", .start_revision = 2}) &&
           sink->wait([&] { return sink->count == 3 || sink->compacted != 0; });
  };
  clients_may_return_ = true;
  service_->open(std::make_shared<Counter>(), {})->prepare_move([] {});
  for (int i = 0; i < 3; ++i) put("a");
  apply(CompactOp{.revision = 4});
  const auto in_time = std::make_shared<Counter>();
  ASSERT_TRUE(resume(in_time));
  EXPECT_EQ(in_time->compacted, 0);
  clients_may_return_ = false;
  EXPECT_TRUE(becomes_true([&] {
    const auto late = std::make_shared<Counter>();
    return resume(late) && late->compacted == 4;
  }));
}

TEST_F(WatchServiceTest, OnePassChecksThePermissionsForAllChangesThatWait) {
  const auto sink = std::make_shared<HeldCounter>();
  const auto stream = service_->open(sink, {});
  ASSERT_TRUE(stream->create({.key = "a"}));
  ASSERT_TRUE(becomes_true([&] { return service_->demand() == Collect::kChanges; }));
  put("a");
  sink->called.wait();
  const int before = sink->permission_checks;
  for (int i = 0; i < 20; ++i) apply(RoleAddOp{.name = "role" + std::to_string(i)});
  raft::Latch is_processed(1);
  stream->await_requests([&] { is_processed.count_down(); });
  sink->released.count_down();
  is_processed.wait();
  EXPECT_EQ(sink->permission_checks, before + 1);
}

TEST_F(WatchServiceTest, HistoryIsReadFromTheStore) {
  for (int i = 0; i < 3000; ++i) put("a");
  const auto sink = std::make_shared<Counter>();
  const auto stream = service_->open(sink, {});
  ASSERT_TRUE(stream->create({.key = "a", .start_revision = 2}));
  ASSERT_TRUE(sink->wait([&] { return sink->count == 3000; }));
  EXPECT_TRUE(sink->ordered);
}

TEST_F(WatchServiceTest, StreamsCanBeOpenedAndClosedDuringWrites) {
  std::vector<std::jthread> watchers;
  std::atomic<int> failures = 0;
  for (int i = 0; i < 4; ++i) {
    watchers.emplace_back([&] {
      for (int round = 0; round < 30; ++round) {
        const auto sink = std::make_shared<Counter>();
        const auto stream = service_->open(sink, {});
        if (!stream->create({.key = "a", .start_revision = 2})) ++failures;
        bool ordered = false;
        const bool has_events = sink->wait([&] {
          ordered = sink->ordered;
          return sink->count > 0;
        });
        if (!has_events || !ordered) ++failures;
      }
    });
  }
  for (int i = 0; i < 2000; ++i) put("a");
  watchers.clear();
  EXPECT_EQ(failures, 0);
}

TEST_F(WatchServiceTest, StoppingEndsCurrentAndFutureStreams) {
  const auto early = std::make_shared<Counter>();
  const auto stream = service_->open(early, {});
  service_->stop_threads();
  EXPECT_EQ(early->end, WatchEnd::kStopped);
  const auto late = std::make_shared<Counter>();
  const auto refused = service_->open(late, {});
  EXPECT_EQ(late->end, WatchEnd::kStopped);
  EXPECT_TRUE(refused->create({.key = "a"}));  // the request is accepted and ignored
  put("a");
}

TEST_F(WatchServiceTest, ADivergedMemberEndsItsStreams) {
  const auto sink = std::make_shared<Counter>();
  const auto stream = service_->open(sink, {});
  ASSERT_TRUE(stream->create({.key = "a"}));
  ASSERT_TRUE(sink->wait([&] { return sink->created_at != 0; }));
  put("b");
  EXPECT_FALSE(sink->end);
  diverged_ = true;
  put("b");
  ASSERT_TRUE(sink->wait([&] { return sink->end.has_value(); }));
  EXPECT_EQ(sink->end, WatchEnd::kStopped);
}

TEST_F(WatchServiceTest, CountsStreamsWatchesAndEvents) {
  const auto sink = std::make_shared<HeldCounter>();
  auto stream = service_->open(sink, {});
  ASSERT_TRUE(stream->create({.key = "a"}));
  ASSERT_TRUE(stream->create({.key = "b"}));
  ASSERT_TRUE(becomes_true([&] { return service_->demand() == Collect::kChanges; }));
  put("a");
  sink->called.wait();
  EXPECT_EQ(service_->counts().pending, 1U) << "until the other counts include it";
  sink->released.count_down();
  ASSERT_TRUE(becomes_true([&] { return service_->counts().pending == 0; }));
  EXPECT_EQ(service_->counts().events, 1U);
  EXPECT_EQ(service_->counts().watches, 2U);
  EXPECT_EQ(service_->counts().streams, 1U);
}

}  // namespace
}  // namespace kv
