#include "libkv/rpc/loop/loop.h"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <future>
#include <optional>
#include <thread>
#include <utility>

#include "libkv/rpc/limits.h"
#include "libraft/base/check.h"
#include "libraft/base/thread.h"
#include "libraft/socket/event_loop.h"

namespace kv::rpc {

thread_local Inbox* Inbox::current_ = nullptr;

bool Inbox::push(std::shared_ptr<InboxReceiver> to, InboxItem&& item) {
  std::lock_guard lock(mutex_);
  if (closed_) return false;
  items_.push_back({std::move(to), std::move(item)});
  if (!is_woken_ && !raft::DelayedWakeups::includes(*this)) wake_loop();
  return true;
}

void Inbox::wake() {
  std::lock_guard lock(mutex_);
  if (!closed_ && !is_woken_ && !items_.empty()) wake_loop();
}

/// Called with the lock held, so that close() cannot destroy the event loop in the meantime.
void Inbox::wake_loop() {
  is_woken_ = true;
  wake_();
}

void Inbox::deliver_all() {
  {
    std::lock_guard lock(mutex_);
    batch_.swap(items_);
    is_woken_ = false;
  }
  for (Envelope& envelope : batch_) {
    envelope.to ? envelope.to->deliver(std::move(envelope.item)) : std::get<Work>(envelope.item)();
  }
  batch_.clear();
}

void Inbox::close() {
  {
    std::lock_guard lock(mutex_);
    closed_ = true;
    wake_ = nullptr;
  }
  deliver_all();
}

struct Loop::Parts {
  boost::asio::io_context context{1};
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> guard{context.get_executor()};
  std::optional<boost::asio::steady_timer> timer;  // needs the descriptors of the context
  std::promise<void> started;
  std::jthread thread;
  std::mutex mutex;  // guards the following members
  bool is_prepared = false;
  bool is_started = false;
};

Loop::Turn::Turn(Loop& loop) : loop_(loop) {
  if (loop_.depth_++ == 0) loop_.now_ = Clock::now();
}

Loop::Turn::~Turn() {
  if (loop_.depth_ == 1) {
    loop_.end_turn();
    raft::DelayedWakeups::lend_thread();
    loop_.end_turn();  // that work may have answered calls
  }
  --loop_.depth_;
}

Loop::Loop(std::string name)
    : name_(std::move(name)), parts_(std::make_unique<Parts>()), now_(Clock::now()), input_(kReadBytesMax) {
  inbox_ = std::make_shared<Inbox>([this] {
    boost::asio::post(parts_->context, [this] {
      Turn turn(*this);
      inbox_->deliver_all();
    });
  });
}

Loop::~Loop() {
  stop({});
  inbox_->close();  // also if the thread was never started: push() must not use the destroyed event loop
}

raft::Result<void> Loop::prepare() {
  const std::lock_guard lock(parts_->mutex);
  if (parts_->is_prepared) return {};
  RETURN_IF_ERROR(raft::open_event_loop(parts_->context));
  const auto run = [this] {
    parts_->started.get_future().wait();
    inbox_->adopt_thread();
    parts_->context.run();
  };
  ASSIGN_OR_RETURN(parts_->thread, raft::start_thread(name_, run));
  parts_->is_prepared = true;
  return {};
}

void Loop::start() {
  const std::lock_guard lock(parts_->mutex);
  RAFT_CHECK(parts_->is_prepared);
  if (!std::exchange(parts_->is_started, true)) parts_->started.set_value();
}

void Loop::stop(const std::function<void()>& last) {
  if (!parts_->thread.joinable()) return;
  boost::asio::post(parts_->context, [this, &last] {
    {
      Turn turn(*this);
      if (last) last();
      inbox_->close();
    }
    parts_->context.stop();
  });
  start();
  parts_->thread.join();
}

boost::asio::io_context& Loop::context() {
  return parts_->context;
}

void Loop::arm(Timer& timer, Clock::time_point when) {
  timers_.arm(timer, when);
  // Waking up too early costs little, so the timer is never moved to a later time.
  if (when < wake_at_) set_wake();
}

void Loop::set_wake() {
  const auto when = timers_.next_wake();
  wake_at_ = when.value_or(Clock::time_point::max());
  if (!when) return;
  if (!parts_->timer) parts_->timer.emplace(parts_->context);
  parts_->timer->expires_at(*when);
  parts_->timer->async_wait([this](const boost::system::error_code& error) {
    if (!error) on_wake();
  });
}

void Loop::on_wake() {
  Turn turn(*this);
  wake_at_ = Clock::time_point::min();  // prevents arm() from setting the timer; that happens once, below
  timers_.expire(now_);
  set_wake();
}

void Loop::flush_soon(Flushable& target) {
  if (std::exchange(target.flush_due_, true)) return;
  due_.push_back(target.shared_from_this());
}

void Loop::flush_next_turn(Flushable& target) {
  if (std::exchange(target.next_turn_due_, true)) return;
  next_turn_.push_back(target.shared_from_this());
  if (next_turn_.size() == 1) schedule_next_turn();
}

/// Each of the objects has a turn of its own. Between the two posts, the event loop looks for sockets that
/// have become ready, and these are served first.
void Loop::schedule_next_turn() {
  boost::asio::post(parts_->context,
                    [this] { boost::asio::post(parts_->context, [this] { run_next_turn(); }); });
}

void Loop::run_next_turn() {
  Turn turn(*this);
  next_turn_.front()->next_turn_due_ = false;
  flush_soon(*next_turn_.front());
  next_turn_.pop_front();
  if (!next_turn_.empty()) schedule_next_turn();
}

void Loop::end_turn() {
  while (!end_of_turn_tasks_.empty() || !due_.empty()) {
    for (const auto& task : std::exchange(end_of_turn_tasks_, {})) task();
    flushing_.swap(due_);
    for (const auto& flushable : flushing_) {
      flushable->flush_due_ = false;
      flushable->flush();
    }
    flushing_.clear();
  }
  if (!retired_.empty()) retired_.clear();
}

}  // namespace kv::rpc
