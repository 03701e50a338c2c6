#include "libraft/node/inbox.h"

#include <algorithm>
#include <utility>

namespace raft {

template <class Change>
void Inbox::change_and_wake(Change change) {
  {
    std::lock_guard lock(mutex_);
    change();
    has_input_ = true;
    if (is_woken_ || DelayedWakeups::includes(*this)) return;
    is_woken_ = true;
  }
  waiter_.wake();
}

void Inbox::wake() {
  {
    std::lock_guard lock(mutex_);
    if (!has_input_ || std::exchange(is_woken_, true)) return;
  }
  waiter_.wake();
}

bool Inbox::propose(SharedBytes payload) {
  bool is_accepted = false;
  change_and_wake([&] {
    is_accepted = !closed_ && input_.proposals.size() < items_max_;
    if (is_accepted) input_.proposals.push_back(std::move(payload));
  });
  return is_accepted;
}

bool Inbox::read(std::uint64_t ticket) {
  bool is_accepted = false;
  change_and_wake([&] {
    is_accepted = !closed_ && input_.read_tickets.size() < items_max_;
    if (is_accepted) input_.read_tickets.push_back(ticket);
  });
  return is_accepted;
}

void Inbox::receive(NodeId from, std::vector<Message> messages) {
  change_and_wake([&] {
    if (messages_ + messages.size() > items_max_) return;
    messages_ += messages.size();
    input_.messages.emplace_back(from, std::move(messages));
  });
}

void Inbox::disconnected(NodeId peer) {
  change_and_wake([&] {
    if (std::ranges::count(input_.disconnected, peer) == 0) input_.disconnected.push_back(peer);
  });
}

void Inbox::persisted(std::uint64_t sequence) {
  change_and_wake([&] { input_.persisted = sequence; });
}

void Inbox::request_transfer(TransferLeadership request) {
  change_and_wake([&] { input_.transfer = request; });
}

void Inbox::synced(Index upto) {
  change_and_wake([&] { input_.synced = upto; });
}

void Inbox::add_snapshot_result(SnapshotResult result) {
  change_and_wake([&] { input_.snapshots.push_back(std::move(result)); });
}

void Inbox::add_entries_read(EntriesRead read) {
  change_and_wake([&] { input_.entries_read.push_back(std::move(read)); });
}

void Inbox::close() {
  change_and_wake([&] { closed_ = true; });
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
