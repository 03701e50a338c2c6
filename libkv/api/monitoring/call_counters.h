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
#include <vector>

#include "libkv/api/monitoring/latency_histogram.h"
#include "libkv/rpc/server.h"

namespace kv::api {

/// The counters of one method. Thread-safe.
class MethodCounters final : public rpc::MethodObserver {
 public:
  static constexpr std::size_t kCodes = 17;

  explicit MethodCounters(std::string_view path);

  void started() override { count(started_); }
  void received() override { count(received_); }
  void sent() override { count(sent_); }
  void handled(rpc::Code code, std::chrono::nanoseconds took) override {
    count(handled_.at(static_cast<std::size_t>(code)));
    if (!waits_for_clients_) took_.observe(took);
    (code == rpc::Code::kOk ? succeeded_ : failed_).observe(took);
  }

  /// The path "/package.Service/Method" in two parts: "package.Service" and "Method".
  [[nodiscard]] const std::string& service() const { return definition_.service()->full_name(); }
  [[nodiscard]] const std::string& method() const { return definition_.name(); }
  /// The type of the method, as the metrics of gRPC name it: "unary", "client_stream", "server_stream" or
  /// "bidi_stream".
  [[nodiscard]] std::string_view type() const;

  [[nodiscard]] std::uint64_t calls_started() const { return started_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::uint64_t messages_received() const { return received_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::uint64_t messages_sent() const { return sent_.load(std::memory_order_relaxed); }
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

 private:
  static void count(std::atomic<std::uint64_t>& counter) { counter.fetch_add(1, std::memory_order_relaxed); }

  const google::protobuf::MethodDescriptor& definition_;
  const bool waits_for_clients_;  // for a lock or an election, so the duration says nothing about the server
  const std::string request_type_;
  std::atomic<std::uint64_t> started_ = 0;
  std::atomic<std::uint64_t> received_ = 0;
  std::atomic<std::uint64_t> sent_ = 0;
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
  [[nodiscard]] std::uint64_t bytes_received() const {
    return bytes_received_.load(std::memory_order_relaxed);
  }
  [[nodiscard]] std::uint64_t bytes_sent() const { return bytes_sent_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::uint64_t connections_open() const {
    // A connection may be closed between the two calls.
    const std::uint64_t closed = connections(rpc::ConnectionEvent::kClosed);
    return connections(rpc::ConnectionEvent::kOpened) - closed;
  }
  [[nodiscard]] std::uint64_t connections_refused() const {
    return connections(rpc::ConnectionEvent::kRefused);
  }
  /// Those that were refused because there were too many from the same address.
  [[nodiscard]] std::uint64_t addresses_refused() const {
    return connections(rpc::ConnectionEvent::kAddressRefused);
  }
  /// By the name of the limit. Has only those that were reached.
  [[nodiscard]] std::map<std::string, std::uint64_t> limits_reached() const {
    const std::lock_guard lock(limits_mutex_);
    return limits_;
  }

 private:
  [[nodiscard]] std::uint64_t connections(rpc::ConnectionEvent event) const {
    return connections_.at(static_cast<std::size_t>(event)).load();
  }

  std::vector<std::unique_ptr<MethodCounters>> methods_;
  std::atomic<std::uint64_t> bytes_received_ = 0;
  std::atomic<std::uint64_t> bytes_sent_ = 0;
  std::array<std::atomic<std::uint64_t>, 4> connections_{};  // indexed by rpc::ConnectionEvent
  mutable std::mutex limits_mutex_;                          // guards limits_
  std::map<std::string, std::uint64_t> limits_;
};

}  // namespace kv::api
