// Downloads a snapshot of a member.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "libkv/client/client.h"

namespace kv::client {

class StreamConnection;

struct SnapshotOptions {
  std::string format = "kvd";             ///< or "etcd", which is what etcd sends in any case
  std::chrono::seconds idle_timeout{60};  ///< the longest time without data; the total time is not limited
};

/// Reads a snapshot from the first endpoint that responds, without verifying it. Used by one thread.
class KV_EXPORT SnapshotDownload {
 public:
  explicit SnapshotDownload(Client& client, SnapshotOptions options = {});
  ~SnapshotDownload();

  /// Returns the next part, whose bytes are in blob(), or nothing at the end. An error ends the download.
  Result<std::optional<etcdserverpb::SnapshotResponse>> next(const Until& until = {});

 private:
  Result<void> open(const Until& until);

  const Settings& settings_;
  const SnapshotOptions options_;
  const std::unique_ptr<StreamConnection> connection_;
  bool may_restart_ = true;  // with a new token: only once, and only before the first part
};

}  // namespace kv::client
