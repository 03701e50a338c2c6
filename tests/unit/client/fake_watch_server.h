// A fake Watch service that sends the responses a test has specified.
#pragma once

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
};

/// Thread-safe.
class FakeWatchServer {
 public:
  explicit FakeWatchServer(std::vector<StreamScript> scripts);

  [[nodiscard]] std::string endpoint() const { return "127.0.0.1:" + std::to_string(port_); }
  [[nodiscard]] std::vector<ReceivedWatchRequest> received() const;

 private:
  friend class ScriptedStream;
  std::optional<StreamScript> take(ReceivedWatchRequest received);

  mutable std::mutex mutex_;  // guards the members below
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
