// The tasks of a connection's streams that wait for their turn.
#pragma once

#include <cstddef>
#include <deque>
#include <list>
#include <memory>
#include <utility>

#include "libkv/rpc/http2/server_stream.h"
#include "libkv/rpc/limits.h"

namespace kv::rpc {

/// First in, first out. The tasks are kept in their streams, so that those of a stream can be dropped at
/// once. Used on the event loop's thread only.
class TaskQueue {
 public:
  explicit TaskQueue(std::list<Work> ServerStream::* tasks) : tasks_(tasks) {}

  void push(std::shared_ptr<ServerStream> stream, Work&& task) {
    // Otherwise a client that reads no responses and resets its streams could make order_ grow without bound.
    if (order_.size() >= 2 * size_ + kFinishedDeferredMax)
      std::erase_if(order_, [this](const auto& one) { return ((*one).*tasks_).empty(); });
    ((*stream).*tasks_).push_back(std::move(task));
    order_.push_back(std::move(stream));
    ++size_;
  }
  /// Returns the oldest task, and the stream that must exist while it runs. Requires size() > 0.
  std::pair<std::shared_ptr<ServerStream>, Work> pop() {
    while (((*order_.front()).*tasks_).empty()) order_.pop_front();
    auto stream = std::move(order_.front());
    order_.pop_front();
    std::list<Work>& tasks = (*stream).*tasks_;
    Work task = std::move(tasks.front());
    tasks.pop_front();
    --size_;
    return {std::move(stream), std::move(task)};
  }
  /// The stream must get no further tasks.
  void drop(ServerStream& stream) { size_ -= std::exchange(stream.*tasks_, {}).size(); }
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  std::list<Work> ServerStream::* const tasks_;
  // Has a stream once for each of its tasks, also for some that were dropped. Shared with the StreamTable.
  std::deque<std::shared_ptr<ServerStream>> order_;
  std::size_t size_ = 0;
};

}  // namespace kv::rpc
