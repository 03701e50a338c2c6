#include "libraft/base/worker.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>

#include "libraft/base/waiting.h"

namespace raft {
namespace {

TEST(Worker, RunsTasksInOrder) {
  std::string order;
  std::promise<void> done;
  Worker worker({});
  for (const char letter : {'a', 'b', 'c'}) worker.add({[&, letter](auto&) { order += letter; }});
  worker.add({[&](auto&) { done.set_value(); }});
  done.get_future().wait();
  EXPECT_EQ(order, "abc");
}

TEST(Worker, StartsFurtherThreadsUpToItsLimit) {
  raft::Latch running(3);
  std::atomic<int> ended = 0;
  Worker worker({.threads_max = 3});
  const auto run_until_stopped = [&](const std::stop_token& stop) {
    std::promise<void> stopped;
    const std::stop_callback on_stop(stop, [&] { stopped.set_value(); });
    running.count_down();
    stopped.get_future().wait();
    ++ended;
  };
  for (int i = 0; i < 3; ++i) worker.add({run_until_stopped});
  worker.add({[](auto&) { ADD_FAILURE() << "all threads are busy"; }});
  running.wait();
  worker.stop();
  EXPECT_EQ(ended, 3);
}

TEST(Worker, FreesTasksThatAreAbandonedOrStopped) {
  const auto held = std::make_shared<int>();
  Worker worker({});
  worker.add({[](const std::stop_token& stop) {
    while (!stop.stop_requested()) std::this_thread::yield();
  }});
  for (int i = 0; i < 100; ++i) worker.add({[held](auto&) {}, [] { return true; }});
  EXPECT_LT(held.use_count(), 5);
  worker.stop();
  worker.add({[held](auto&) {}});
  EXPECT_EQ(held.use_count(), 1);
}

}  // namespace
}  // namespace raft
