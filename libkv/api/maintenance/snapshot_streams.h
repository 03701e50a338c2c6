// Sends snapshots to clients (ETCD_API.md#snapshot). One thread reads and encodes all of them, so that a
// backup does not delay other calls on the same connection.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <tuple>

#include "libkv/api/kv/long_reads.h"
#include "libkv/rpc/server.h"
#include "libraft/base/result.h"

namespace kv::api {

/// Maximum number of concurrent snapshots. Each keeps the disk space of data that is deleted meanwhile from
/// being released. Further ones wait.
inline constexpr std::size_t kSnapshotStreamsMax = 8;

/// The content of a snapshot file, except for the checksum at its end. Thread: one at a time.
class SnapshotContent {
 public:
  virtual ~SnapshotContent() = default;

  /// Returns the next bytes, at most `bytes_max`. May return none before the end: then it has done a part of
  /// the work that is needed for them.
  [[nodiscard]] virtual raft::Result<std::string> read(std::size_t bytes_max) = 0;
  /// The number of bytes that follow. It may be an estimate, but is 0 only at the end. Nothing: not known
  /// yet.
  [[nodiscard]] virtual std::optional<std::uint64_t> bytes_left() const = 0;
};

/// add() is thread-safe.
class SnapshotStreams {
 public:
  /// Returns null if it has finished the call with an error.
  using Open = std::function<std::unique_ptr<SnapshotContent>()>;
  /// Returns the error with which the call ends if its user has lost the permission. Called for each part.
  using Check = std::function<std::optional<rpc::Status>()>;

  /// When it is the turn of `call`, sends the content and its checksum, and finishes the call. Slow clients
  /// do not delay the other snapshots that are being sent. The destructor aborts them.
  void add(rpc::CallPtr call, Check check, Open open);

 private:
  class Stream;

  void run(const std::stop_token& stop);

  std::mutex mutex_;  // guards the next two members
  std::deque<std::tuple<rpc::CallPtr, Check, Open>> waiting_;
  bool is_running_ = false;
  LongReads thread_;
};

}  // namespace kv::api
