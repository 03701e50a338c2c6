// Replaces the state of this member by that of another one, if it has diverged from the state of the
// majority.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <string>

#include "libkv/member/config.h"
#include "libkv/server/replica_server.h"
#include "libraft/base/log_event.h"
#include "libraft/base/result.h"
#include "libraft/log/log_store.h"

namespace leveldb {
class Env;
}

namespace kv::member {

/// Orders the replacement of the state once it has diverged. The next start carries it out, while nothing has
/// the state open.
class StateRecovery {
 public:
  /// Called by the replica, on any thread.
  void on_diverged(const kv::Divergence& found);

  /// Returns whether the state has diverged and its replacement was ordered, so that the member must be
  /// started again. The state will be moved to snap-diverged-<applied>, and a new one fetched from a member
  /// of the majority, if possible the leader.
  [[nodiscard]] bool must_restart(kv::ReplicaServer& server, const std::string& data_dir,
                                  const raft::LogSink& log);

 private:
  std::mutex mutex_;  // guards divergence_
  std::optional<kv::Divergence> divergence_;
  std::future<std::optional<std::string>> token_;  // valid while one is being created
};

/// Carries out the order, if there is one. Returns true if the state was replaced; `wal` must then be opened
/// again. If the process crashes, the next call continues. Returns kUnavailable if no member sends a snapshot
/// within kResyncTimeout (see scaled()). Nothing may have the state open. `progress` is called with a
/// description of how much has been received.
raft::Result<bool> resync_if_ordered(const Config& config, std::uint64_t cluster, leveldb::Env& env,
                                     raft::LogStore& wal, const raft::LogSink& log,
                                     const std::function<void(const std::string&)>& progress);

inline constexpr std::chrono::seconds kResyncTimeout{60};

}  // namespace kv::member
