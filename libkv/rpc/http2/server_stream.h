// A stream on the server: a gRPC call, or a plain HTTP request over HTTP/2.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <list>
#include <memory>
#include <utility>

#include "libkv/rpc/http/request_head.h"
#include "libkv/rpc/http2/h2_session.h"
#include "libkv/rpc/limits.h"
#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/server/output_budget.h"
#include "libkv/rpc/server/paced_call.h"

namespace kv::rpc {

/// Used on the event loop's thread only.
class ServerStream : public H2Stream, public PacedCall {
 public:
  /// Takes the request's data from `head` and starts to serve it. The stream must be in its StreamTable.
  virtual void open(RequestHead& head) = 0;
  /// The stream was closed, or the connection was lost. Always the last function that is called.
  virtual void on_closed() = 0;
  /// Queued responses were sent: processes input that was held back because of them.
  virtual void resume_input() = 0;
  /// The server stops. Ends the call.
  virtual void on_shutdown() = 0;
  /// Whether the client has yet to complete a request that it has begun.
  [[nodiscard]] virtual bool awaits_request() const = 0;
  /// The stream is about to be reset. Makes no further responses, and releases what they need.
  virtual void abandon() = 0;

  // Used by H2Server.
  std::list<Work> urgent_tasks;  ///< see TaskQueue
  std::list<Work> paced_tasks;
  std::list<Work> slow_tasks;
  std::list<Work> sliced_tasks;
  std::list<Work> window_tasks;
  OutputShare share;
  std::size_t held_bytes = 0;      ///< memory that the request uses
  std::size_t admitted_bytes = 0;  ///< of a large request that has got its window, until it is answered
  std::chrono::steady_clock::time_point opened_at;
  bool is_given_up = false;    ///< its reset waits to be sent
  bool awaits_resume = false;  ///< resume_input() will be called
};

/// The tasks of a connection's streams that wait for their turn, first in, first out. The tasks are kept in
/// their streams, so that those of a stream can be dropped at once. Used on the event loop's thread only.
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
  void drop(ServerStream& stream) {
    if (size_ > 0) size_ -= std::exchange(stream.*tasks_, {}).size();
  }
  [[nodiscard]] std::size_t size() const { return size_; }

 private:
  std::list<Work> ServerStream::* const tasks_;
  // Has a stream once for each of its tasks, also for some that were dropped. Shared with the StreamTable.
  std::deque<std::shared_ptr<ServerStream>> order_;
  std::size_t size_ = 0;
};

}  // namespace kv::rpc
