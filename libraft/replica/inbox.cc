#include "libraft/replica/inbox.h"

#include <algorithm>
#include <utility>

namespace raft {
namespace {

/// Added to a wait that the alarm or a stand-in will end. It exceeds the usual heartbeat interval, to which a
/// stand-in may postpone the alarm.
constexpr std::chrono::milliseconds kWaitMargin{200};

}  // namespace

void Inbox::wake() {
  {
    std::lock_guard lock(mutex_);
    if (!has_input_ || std::exchange(is_woken_, true)) return;
  }
  waiter_.wake();
}

void Inbox::receive(NodeId from, std::vector<Message> messages) {
  add([&](ReplicaInput& input) {
    if (messages_ > 0 && messages_ + messages.size() > items_max_) return;
    messages_ += messages.size();
    input.messages.emplace_back(from, std::move(messages));
  });
}

void Inbox::close() {
  add([&](ReplicaInput&) { closed_ = true; });
}

ReplicaInput Inbox::begin_step() {
  is_stepping_ = true;
  messages_ = 0;
  has_input_ = false;
  is_woken_ = false;
  return std::exchange(input_, {});
}

bool Inbox::end_step(std::chrono::nanoseconds limit) {
  is_stepping_ = false;
  deadline_ = Clock::now() + limit;
  if (!stand_in_.step || limit.count() <= 0) return false;
  // Rounded, so that the steps before one tick have the same deadline, and set the alarm once.
  deadline_ = std::chrono::ceil<std::chrono::milliseconds>(deadline_);
  if (deadline_ != alarm_ && waiter_.wake_at(deadline_)) alarm_ = deadline_;
  return deadline_ == alarm_;
}

bool Inbox::take(ReplicaInput& input, std::chrono::nanoseconds limit) {
  std::unique_lock lock(mutex_);
  end_step(limit);
  const auto is_due = [this] { return !is_stepping_ && (has_input_ || Clock::now() >= deadline_); };
  do {
    // Call the waiter even if there is input already. Under load there always is, and the waiter's network
    // I/O would never be done.
    std::chrono::nanoseconds left(0);
    if (!is_due()) {
      left = std::max<std::chrono::nanoseconds>(left, deadline_ - Clock::now());
      if (is_stepping_ || deadline_ == alarm_) left += kWaitMargin;
    }
    lock.unlock();
    waiter_.wait(left);
    lock.lock();
  } while (!is_due());
  input = begin_step();
  return !closed_;
}

void Inbox::stand_in() {
  std::unique_lock lock(mutex_);
  if (!stand_in_.step || !has_input_ || is_woken_ || is_stepping_ || closed_) return;
  if (!stand_in_.is_allowed(input_)) return;
  ReplicaInput input = begin_step();
  lock.unlock();
  const std::chrono::nanoseconds limit = stand_in_.step(input);
  lock.lock();
  if (end_step(limit) && !has_input_) return;
  is_woken_ = has_input_;
  // With the lock held: the raft thread can end as soon as it has the lock, and the waiter with it.
  waiter_.wake();
}

}  // namespace raft
