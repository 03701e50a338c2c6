// Renders the page /metrics on a thread of its own. This takes some milliseconds, in which other requests on
// the same connection thread would wait.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/rpc/grpc/gzip.h"
#include "libraft/base/queue.h"
#include "libraft/base/thread.h"

namespace kv::api {

/// Maximum number of requests that wait for a page. Further ones are refused.
inline constexpr std::size_t kPageRequestsMax = 100000;

/// Thread-safe.
class MetricsRenderer {
 public:
  using Receive = std::function<void(const std::shared_ptr<const std::string>& page)>;

  explicit MetricsRenderer(std::function<std::string()> render) : render_(std::move(render)) {
    ensure_thread();  // now, because a process that has run out of threads must be monitored too
  }
  /// Waits until all requests have received their page.
  ~MetricsRenderer() { waiting_.close(); }

  /// Calls `receive` on the thread with a page that was rendered after this call. Requests that wait at the
  /// same time share it. `gzip`: the page is compressed. Returns false if too many are waiting, or if there
  /// is no thread.
  [[nodiscard]] bool request(Receive receive, bool gzip = false) {
    return ensure_thread() && waiting_.push(Request{std::move(receive), gzip});
  }

 private:
  struct Request {
    Receive receive;
    bool gzip = false;
  };

  using Clock = std::chrono::steady_clock;

  /// However many requests there are, the thread pauses for this many times as long as it has rendered. It
  /// has the normal priority, because a busy machine must be monitored as well.
  static constexpr int kPauseFactor = 3;
  static constexpr std::chrono::milliseconds kPauseMax{100};

  bool ensure_thread() {
    const std::lock_guard lock(mutex_);
    if (!thread_.joinable())
      thread_ = raft::start_thread("metrics", [this] { run(); }).value_or(std::jthread());
    return thread_.joinable();
  }

  void run() {
    std::vector<Request> requests;
    while (waiting_.pop_all(requests)) {
      const auto began = Clock::now();
      const auto page = std::make_shared<const std::string>(render_());
      const auto compressed = std::ranges::any_of(requests, &Request::gzip)
                                  ? std::make_shared<const std::string>(rpc::gzip(*page))
                                  : nullptr;
      const auto took = Clock::now() - began;
      for (const Request& one : requests) one.receive(one.gzip ? compressed : page);
      requests.clear();
      std::this_thread::sleep_for(std::min<Clock::duration>(kPauseFactor * took, kPauseMax));
    }
  }

  const std::function<std::string()> render_;
  raft::BatchQueue<Request> waiting_{kPageRequestsMax};
  std::mutex mutex_;     // guards thread_
  std::jthread thread_;  // last, because it uses the other members
};

}  // namespace kv::api
