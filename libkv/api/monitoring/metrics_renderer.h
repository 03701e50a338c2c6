// Renders the page /metrics on a thread of its own. This takes some milliseconds, in which other requests on
// the same connection thread would wait.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "libraft/base/queue.h"

namespace kv::api {

/// Maximum number of requests that wait for a page. Further ones are refused.
inline constexpr std::size_t kPageRequestsMax = 100000;

/// Thread-safe.
class MetricsRenderer {
 public:
  using Receive = std::function<void(const std::shared_ptr<const std::string>& page)>;

  explicit MetricsRenderer(std::function<std::string()> render);
  /// Waits until all requests have received their page.
  ~MetricsRenderer();
  MetricsRenderer(const MetricsRenderer&) = delete;
  MetricsRenderer& operator=(const MetricsRenderer&) = delete;

  /// Calls `receive` on the thread with a page that was rendered after this call. Requests that wait at the
  /// same time share it. `gzip`: the page is compressed. Returns false if too many are waiting.
  [[nodiscard]] bool request(Receive receive, bool gzip = false) {
    return waiting_.push(Request{std::move(receive), gzip});
  }

 private:
  struct Request {
    Receive receive;
    bool gzip = false;
  };

  void run();

  const std::function<std::string()> render_;
  raft::BatchQueue<Request> waiting_{kPageRequestsMax};
  std::thread thread_;
};

}  // namespace kv::api
