#include "libraft/node/inbox.h"

#include <algorithm>
#include <utility>

namespace raft {

void Inbox::wake() {
  {
    std::lock_guard lock(mutex_);
    if (!has_input_ || std::exchange(is_woken_, true)) return;
  }
  waiter_.wake();
}

void Inbox::receive(NodeId from, std::vector<Message> messages) {
  add([&](ReplicaInput& input) {
    if (messages_ + messages.size() > items_max_) return;
    messages_ += messages.size();
    input.messages.emplace_back(from, std::move(messages));
  });
}

void Inbox::close() {
  add([&](ReplicaInput&) { closed_ = true; });
}

bool Inbox::take(ReplicaInput& input, std::chrono::nanoseconds limit) {
  const auto deadline = std::chrono::steady_clock::now() + limit;
  std::unique_lock lock(mutex_);
  do {
    // Call the waiter even if there is input already. Under load there always is, and the waiter's network
    // I/O would never be done.
    const auto left = has_input_ ? std::chrono::nanoseconds(0) : deadline - std::chrono::steady_clock::now();
    lock.unlock();
    waiter_.wait(std::max(left, std::chrono::nanoseconds(0)));
    lock.lock();
  } while (!has_input_ && std::chrono::steady_clock::now() < deadline);
  input = std::exchange(input_, {});
  messages_ = 0;
  has_input_ = false;
  is_woken_ = false;
  return !closed_;
}

}  // namespace raft
