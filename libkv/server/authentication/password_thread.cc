#include "libkv/server/authentication/password_thread.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "libraft/base/worker.h"

namespace kv {

PasswordThread::PasswordThread(std::size_t waiting_max)
    : waiting_max_(waiting_max),
      worker_(std::make_unique<raft::Worker>(raft::Worker::Options{.name = "passwords"})) {}

PasswordThread::~PasswordThread() {
  stop();
}

/// Each source has one piece of work in each turn.
std::size_t PasswordThread::turn_of(const Work& work) const {
  const std::size_t turn = turn_ + work.delay;
  for (auto other = waiting_.rbegin(); other != waiting_.rend() && other->turn >= turn; ++other) {
    if (other->work.source == work.source) return other->turn + 1;
  }
  return turn;
}

void PasswordThread::drop_abandoned() {
  std::vector<Work> dropped;
  {
    const std::lock_guard lock(mutex_);
    if (waiting_.size() < waiting_max_) return;
    for (Waiting& one : std::exchange(waiting_, {})) {
      if (one.work.is_abandoned && one.work.is_abandoned()) {
        dropped.push_back(std::move(one.work));
      } else {
        waiting_.push_back(std::move(one));
      }
    }
  }
  for (const Work& work : dropped) work.dropped(ServerError::kTimeout);
}

bool PasswordThread::add(Work work) {
  drop_abandoned();
  std::optional<Work> displaced;
  {
    const std::lock_guard lock(mutex_);
    if (stopping_ || !worker_->start() || (work.is_large && waiting_.size() >= kLargePasswordsMax))
      return false;
    const std::size_t turn = turn_of(work);
    if (waiting_.size() >= waiting_max_) {
      if (waiting_.empty() || waiting_.back().turn <= turn) return false;
      displaced = std::move(waiting_.back().work);
      waiting_.pop_back();
    }
    waiting_.insert(std::ranges::upper_bound(waiting_, turn, {}, &Waiting::turn),
                    Waiting{.work = std::move(work), .turn = turn});
    if (!std::exchange(is_running_, true)) worker_->add({.run = [this](const std::stop_token&) { run(); }});
  }
  if (displaced) displaced->dropped(ServerError::kTooManyRequests);
  return true;
}

void PasswordThread::run() {
  for (;;) {
    std::unique_lock lock(mutex_);
    is_running_ = !waiting_.empty();
    if (!is_running_) return;
    const Waiting next = std::move(waiting_.front());
    waiting_.pop_front();
    turn_ = next.turn;
    lock.unlock();
    next.work.run();
  }
}

void PasswordThread::stop() {
  std::deque<Waiting> dropped;
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    dropped.swap(waiting_);
  }
  for (const Waiting& one : dropped) one.work.dropped(ServerError::kStopped);
  worker_->stop();
}

}  // namespace kv
