#include "libraft/base/delayed_wakeups.h"

#include <gtest/gtest.h>

#include <memory>
#include <thread>

namespace raft {
namespace {

/// Counts how often its consumer is woken.
class Queue final : public WakeableQueue {
 public:
  void push() {
    if (!DelayedWakeups::includes(*this)) wake();
  }
  void wake() override { ++wakeups; }

  int wakeups = 0;
};

TEST(DelayedWakeups, WithoutOneTheConsumerIsWokenAtOnce) {
  const auto queue = std::make_shared<Queue>();
  queue->push();
  EXPECT_EQ(queue->wakeups, 1);
}

TEST(DelayedWakeups, EachConsumerIsWokenOnceAtTheEndOfTheOutermost) {
  const auto first = std::make_shared<Queue>();
  const auto second = std::make_shared<Queue>();
  {
    const DelayedWakeups outermost;
    first->push();
    {
      const DelayedWakeups inner;
      first->push();
      second->push();
    }
    EXPECT_EQ(first->wakeups + second->wakeups, 0);
  }
  EXPECT_EQ(first->wakeups, 1);
  EXPECT_EQ(second->wakeups, 1);
  first->push();
  EXPECT_EQ(first->wakeups, 2);
}

TEST(DelayedWakeups, OtherThreadsAreNotDelayed) {
  const auto queue = std::make_shared<Queue>();
  const DelayedWakeups here;
  std::thread([&] { queue->push(); }).join();
  EXPECT_EQ(queue->wakeups, 1);
}

TEST(DelayedWakeups, WorksInDestructorsThatRunAtTheEndOfAThread) {
  struct User {
    void use() const {
      const DelayedWakeups here;
      queue->push();
      DelayedWakeups::lend_thread();
    }
    ~User() { use(); }

    Queue* queue = nullptr;
  };
  const auto queue = std::make_shared<Queue>();
  std::thread([&] {
    thread_local const User destroyed_last{queue.get()};
    destroyed_last.use();
  }).join();
  EXPECT_EQ(queue->wakeups, 2);
}

TEST(DelayedWakeups, KeepsTheQueueAliveUntilItsConsumerIsWoken) {
  auto queue = std::make_shared<Queue>();
  const std::weak_ptr<Queue> watched = queue;
  {
    const DelayedWakeups here;
    queue->push();
    queue.reset();
    EXPECT_FALSE(watched.expired());
  }
  EXPECT_TRUE(watched.expired());
}

}  // namespace
}  // namespace raft
