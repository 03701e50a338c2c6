// Sends snapshots to clients (ETCD_API.md#snapshot). One thread reads and encodes all of them, so that a
// backup does not delay other calls on the same connection.
#pragma once

#include <cstddef>
#include <list>
#include <mutex>
#include <stop_token>

#include "libkv/api/call/caller.h"
#include "libkv/rpc/server.h"
#include "libraft/base/worker.h"

namespace kv::api {

/// Maximum number of concurrent snapshots. Each keeps the disk space of data that is deleted meanwhile from
/// being released. Further ones wait.
inline constexpr std::size_t kSnapshotStreamsMax = 8;

struct SnapshotCall {
  const Context& context;
  rpc::CallPtr call;
  Caller caller;
  bool has_etcd_format = true;
};

/// add() is thread-safe.
class SnapshotStreams {
 public:
  /// When it is the turn of `call`, sends the content and its checksum, and finishes the call. Slow clients
  /// do not delay the other snapshots that are being sent. The destructor aborts them.
  void add(SnapshotCall call);

 private:
  void run(const std::stop_token& stop);

  std::mutex mutex_;  // guards the next two members
  std::list<SnapshotCall> waiting_;
  bool is_running_ = false;
  raft::Worker thread_{{.name = "snapshot-save", .has_low_priority = true}};
};

}  // namespace kv::api
