// Counts the gRPC calls of each method and the connections of clients, for /metrics.
#pragma once

#include <google/protobuf/descriptor.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/api/monitoring/metrics_page.h"
#include "libkv/rpc/server.h"

namespace kv::api {

/// The counters of one method. Thread-safe.
class MethodCounters final : public rpc::MethodObserver {
 public:
  static constexpr std::size_t kCodes = 17;

  explicit MethodCounters(std::string_view path);

  void started() override { count(calls_started); }
  void received() override { count(messages_received); }
  void sent() override { count(messages_sent); }
  void handled(rpc::Code code, std::chrono::nanoseconds took) override {
    count(handled_.at(static_cast<std::size_t>(code)));
    if (!waits_for_clients_) took_.observe(took);
    (code == rpc::Code::kOk ? succeeded_ : failed_).observe(took);
  }

  /// The path "/package.Service/Method" in two parts: "package.Service" and "Method".
  [[nodiscard]] std::string service() const { return std::string(definition_.service()->full_name()); }
  [[nodiscard]] std::string method() const { return std::string(definition_.name()); }
  /// The type of the method, as the metrics of gRPC name it: "unary", "client_stream", "server_stream" or
  /// "bidi_stream".
  [[nodiscard]] std::string_view type() const;

  [[nodiscard]] std::uint64_t calls_handled(rpc::Code code) const {
    return handled_.at(static_cast<std::size_t>(code)).load(std::memory_order_relaxed);
  }
  [[nodiscard]] const LatencyHistogram& took() const { return took_; }
  /// The label `type` of etcd_server_request_duration_seconds; empty if etcd does not measure this method.
  [[nodiscard]] const std::string& request_type() const { return request_type_; }
  /// The durations by outcome, in the buckets that etcd has for this method.
  [[nodiscard]] const LatencyHistogram& requests(bool success) const {
    return success ? succeeded_ : failed_;
  }

  std::atomic<std::uint64_t> calls_started = 0;
  std::atomic<std::uint64_t> messages_received = 0;
  std::atomic<std::uint64_t> messages_sent = 0;

 private:
  static void count(std::atomic<std::uint64_t>& counter) { counter.fetch_add(1, std::memory_order_relaxed); }

  const google::protobuf::MethodDescriptor& definition_;
  const bool waits_for_clients_;  // for a lock or an election, so the duration says nothing about the server
  const std::string request_type_;
  std::array<std::atomic<std::uint64_t>, kCodes> handled_{};  // indexed by status code
  LatencyHistogram took_{LatencyHistogram::go_default()};
  LatencyHistogram succeeded_;
  LatencyHistogram failed_;
};

/// Collects the counters of all methods that are registered with the observed servers. A method's time series
/// exist from its registration on, with the value 0. Must outlive those servers. Methods must be registered
/// before any of the servers starts; all other functions are thread-safe.
class CallCounters {
 public:
  rpc::ServerObserver observer();

  /// In the order of registration.
  [[nodiscard]] const std::vector<std::unique_ptr<MethodCounters>>& methods() const { return methods_; }
  [[nodiscard]] std::uint64_t connections_open() const {
    // A connection may be closed between the two calls.
    const std::uint64_t closed = connections(rpc::ConnectionEvent::kClosed);
    return connections(rpc::ConnectionEvent::kOpened) - closed;
  }
  /// By the name of the limit. Has only those that were reached.
  [[nodiscard]] std::map<std::string, std::uint64_t> limits_reached() const {
    const std::lock_guard lock(limits_mutex_);
    return limits_;
  }
  [[nodiscard]] std::uint64_t connections(rpc::ConnectionEvent event) const {
    return connections_.at(static_cast<std::size_t>(event)).load();
  }

  std::atomic<std::uint64_t> bytes_received = 0;
  std::atomic<std::uint64_t> bytes_sent = 0;

 private:
  std::vector<std::unique_ptr<MethodCounters>> methods_;
  std::array<std::atomic<std::uint64_t>, 4> connections_{};  // indexed by rpc::ConnectionEvent
  mutable std::mutex limits_mutex_;                          // guards limits_
  std::map<std::string, std::uint64_t> limits_;
};

/// Counts requests by the API version that the client reports.
/// Clients choose the version text freely. To limit the number of time series, only the first kVersionsMax
/// versions are counted separately; later ones and long ones are counted as "other". Thread-safe. Counting
/// takes no lock, except for the first request of a new version.
class ClientVersions {
 public:
  ClientVersions() { add(kOther); }

  /// An empty version is counted as "unknown".
  void count(std::string_view version);
  [[nodiscard]] std::vector<std::pair<std::string, std::uint64_t>> read() const;

 private:
  static constexpr std::string_view kOther = "other";
  static constexpr std::size_t kVersionsMax = 16;
  static constexpr std::size_t kVersionBytesMax = 32;

  struct Slot {
    std::string version;  // never changes once the slot is in use
    std::atomic<std::uint64_t> requests = 0;
  };
  [[nodiscard]] Slot* find(std::string_view version);
  Slot& add(std::string_view version);

  std::array<Slot, kVersionsMax> slots_;
  std::atomic<std::size_t> used_ = 0;
  std::mutex adding_;  // guards the slots from used_ on
};

}  // namespace kv::api
