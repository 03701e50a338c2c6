// Tells operators which requests for keys are slow or large, and which clients and keys cause the load.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>

#include "libkv/api/proto/load.pb.h"
#include "libkv/export.h"
#include "libkv/rpc/rate_limiter.h"
#include "libraft/base/log_event.h"

namespace kv::api {

struct EndedRequest {
  std::string client;  ///< its address
  std::string user;
  std::string_view method;
  std::string_view key;
  std::string_view range_end;
  std::size_t request_bytes = 0;
  std::size_t response_bytes = 0;
  std::chrono::nanoseconds took{0};
  std::string_view outcome;
};

/// Never sees values. The number of lines and the memory are limited. Thread-safe.
class KV_EXPORT RequestLog {
 public:
  using Clock = std::chrono::steady_clock;

  static constexpr std::size_t kKeyBytesMax = 128;        ///< longer keys are cut
  static constexpr std::size_t kLargeBytes = 16U << 20U;  ///< of a request and its response
  static constexpr std::size_t kSharesMax = 1024;
  static constexpr std::chrono::minutes kCountingTime{5};  ///< after the last call of take_load()

  /// Requests that take `slow` or longer are logged; 0: only large ones.
  RequestLog(std::chrono::nanoseconds slow, raft::LogSink log) : slow_(slow), log_(std::move(log)) {}

  /// Whether add() has a use for such a request. Takes no lock.
  [[nodiscard]] bool wants(std::chrono::nanoseconds took, std::size_t bytes) const {
    return is_notable(took, bytes) || counts_.load(std::memory_order_relaxed);
  }
  void add(const EndedRequest& request, Clock::time_point now);
  /// See load.proto.
  kvd::RecentLoadResponse take_load(Clock::time_point now);

 private:
  struct Totals {
    std::uint64_t requests = 0;
    std::uint64_t bytes = 0;
    std::chrono::nanoseconds time{0};

    void add(const Totals& more);
  };
  using Source = std::array<std::string, 4>;  // client, user, method and prefix

  [[nodiscard]] bool is_notable(std::chrono::nanoseconds took, std::size_t bytes) const {
    return (slow_.count() > 0 && took >= slow_) || bytes >= kLargeBytes;
  }
  void write_line(const EndedRequest& request, Clock::time_point now);
  void merge_small_shares();

  const std::chrono::nanoseconds slow_;
  const raft::LogSink log_;
  std::atomic<bool> counts_ = false;
  std::mutex mutex_;  // guards the following members
  // By method, so that the many writes that a large read delays cannot hide that read.
  std::map<std::string, rpc::RateLimiter> lines_;
  std::uint64_t skipped_ = 0;  // lines since the last one that was written
  Clock::time_point asked_;
  std::map<Source, Totals> shares_;
};

}  // namespace kv::api
