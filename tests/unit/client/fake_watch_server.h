// A fake Watch service that sends the responses a test has specified.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/rpc/server.h"

namespace tools::kvctl {

/// What the server does on one stream: the responses that it sends after the watch was requested, and the
/// final status. Without a status, the stream stays open.
struct StreamScript {
  std::vector<etcdserverpb::WatchResponse> responses;
  std::optional<kv::rpc::Status> end;
};

/// A watch request that the server received.
struct ReceivedWatchRequest {
  etcdserverpb::WatchCreateRequest request;
  bool needs_leader = false;
  bool accepts_redirects = false;
};

/// Thread-safe.
class FakeWatchServer {
 public:
  /// A server that starts later cannot overtake an earlier endpoint, however slow the machine is.
  enum class Start : std::uint8_t { kNow, kLater };

  explicit FakeWatchServer(std::vector<StreamScript> scripts, Start when = Start::kNow);
  void start() { server_->start(); }

  [[nodiscard]] std::string endpoint() const { return "127.0.0.1:" + std::to_string(port_); }
  [[nodiscard]] std::vector<ReceivedWatchRequest> received() const;
  /// From now on, health checks get no response, as if the machine had vanished.
  void ignore_probes() { ignores_probes_ = true; }
  /// From now on, reads fail because their revision is compacted.
  void compact() { is_compacted_ = true; }

 private:
  friend class ScriptedStream;
  std::optional<StreamScript> take(ReceivedWatchRequest received);

  std::atomic<bool> ignores_probes_ = false;
  std::atomic<bool> is_compacted_ = false;
  std::vector<kv::rpc::CallPtr> probes_;  // used by the server's thread
  mutable std::mutex mutex_;              // guards the members below
  std::vector<StreamScript> scripts_;
  std::vector<ReceivedWatchRequest> received_;

  std::uint16_t port_ = 0;
  std::unique_ptr<kv::rpc::Server> server_;  // last: the server stops before the other members are destroyed
};

etcdserverpb::WatchResponse created_at(std::int64_t revision);
/// Puts to the key "k" at these revisions.
etcdserverpb::WatchResponse puts_at(const std::vector<std::int64_t>& revisions);
etcdserverpb::WatchResponse progress_at(std::int64_t revision);
etcdserverpb::WatchResponse compacted_at(std::int64_t revision);

}  // namespace tools::kvctl
