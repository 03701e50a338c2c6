#include "libkv/rpc/loop/inbox.h"

#include <utility>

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

void Inbox::deliver_batch() {
  for (Envelope& envelope : batch_) {
    if (auto* work = std::get_if<Work>(&envelope.item)) {
      envelope.to ? envelope.to->run(std::move(*work)) : (*work)();
    } else {
      envelope.to->deliver(std::move(envelope.item));
    }
  }
  batch_.clear();
}

void Inbox::deliver_all() {
  {
    std::lock_guard lock(mutex_);
    batch_.swap(items_);
    is_woken_ = false;
  }
  deliver_batch();
}

void Inbox::close() {
  {
    std::lock_guard lock(mutex_);
    closed_ = true;
    wake_ = nullptr;
    batch_.swap(items_);
  }
  deliver_batch();
}

}  // namespace kv::rpc
