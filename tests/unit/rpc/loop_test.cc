#include "libkv/rpc/loop/loop.h"

#include <gtest/gtest.h>

#include <functional>
#include <future>
#include <memory>
#include <string>

namespace kv::rpc {
namespace {

/// An object that always has more to do than fits into a turn. In one turn, it may notice this several times.
class Busy final : public Flushable {
 public:
  Busy(Loop& loop, std::string& turns, int count) : loop_(loop), turns_(turns), left_(count) {}
  void flush() override {
    turns_ += 'b';
    if (--left_ == 0) return;
    loop_.flush_next_turn(*this);
    loop_.flush_next_turn(*this);
  }

 private:
  Loop& loop_;
  std::string& turns_;
  int left_;
};

/// An object that needs another turn once, after `busy` has had some.
class Quiet final : public Flushable {
 public:
  Quiet(std::string& turns, std::promise<void>& done) : turns_(turns), done_(done) {}
  void flush() override {
    turns_ += 'q';
    done_.set_value();
  }

 private:
  std::string& turns_;
  std::promise<void>& done_;
};

// If each request for a turn added one, the queue would grow as long as a client sends too much, and others
// would wait for all of it.
TEST(Loop, ABusyObjectHasOneTurnBeforeTheNextObject) {
  constexpr int kTurns = 20;
  std::string turns;
  std::size_t asked = 0;  // the number of turns when `quiet` asks for one
  std::promise<void> done;
  Loop loop("test");
  const auto busy = std::make_shared<Busy>(loop, turns, 3 * kTurns);
  const auto quiet = std::make_shared<Quiet>(turns, done);
  // Each of these tasks runs in a turn of its own, after further turns of `busy`.
  std::function<void()> wait_for_turns = [&] {
    if (turns.size() >= kTurns) {
      asked = turns.size();
      return loop.flush_next_turn(*quiet);
    }
    static_cast<void>(loop.inbox()->push(nullptr, Work(wait_for_turns)));
  };
  static_cast<void>(loop.inbox()->push(nullptr, Work([&] {
                                         loop.flush_next_turn(*busy);
                                         wait_for_turns();
                                       })));
  ASSERT_TRUE(loop.prepare());
  loop.start();
  done.get_future().wait();
  loop.stop({});
  EXPECT_LE(turns.find('q'), asked + 1) << turns;
}

}  // namespace
}  // namespace kv::rpc
