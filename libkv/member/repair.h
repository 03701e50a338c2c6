// When kvd asks for the repair of damaged files (libraft/repair/README.md): after a start that has failed,
// and while it runs.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>

#include "libkv/member/config.h"
#include "libkv/member/member.h"
#include "libkv/server/replica_server.h"
#include "libraft/lifecycle/repairs.h"

namespace kv::member {

/// If damage has made a start fail with `error`, orders its repair, and the next start carries that out.
/// Returns false if the start has to be repeated until more members respond, and otherwise the error. The
/// peer port and the files of the start must be closed.
raft::Result<bool> order_repair_after_start(Config config, const raft::Error& error,
                                            const raft::OpenAttempt& attempt, const raft::LogSink& log,
                                            const StartProgress& progress, const std::stop_token& stop);

/// The damage that a running member knows of. It stays in service until a repair is possible.
class KnownDamage {
 public:
  using Clock = std::chrono::steady_clock;

  /// Reads the log, which must reach the given entry.
  using VerifyLog = std::function<raft::Result<void>(raft::Index applied)>;

  /// Returns the last entry in the files of the state. The log may lack later ones that were applied.
  using Stored = std::function<raft::Index()>;

  /// Does not own `config`.
  KnownDamage(const Config& config, DataDirectory directory, VerifyLog verify_log, Stored stored,
              raft::LogSink log)
      : config_(config),
        directory_(std::move(directory)),
        verify_log_(std::move(verify_log)),
        stored_(std::move(stored)),
        log_(std::move(log)) {}

  // These two are thread-safe.
  void set(const std::optional<raft::Error>& error, raft::DamagedPart part);
  [[nodiscard]] std::optional<raft::DamagedPart> part() const;

  // The following ones are for one thread. If they return true or succeed, the member must start again.

  /// Tries to order the repair, from time to time. Meanwhile a leader hands over to a sound member.
  bool order_repair(const raft::ClusterConfig& cluster, ReplicaServer& server);
  /// For an error that would stop the member. Without a `part`, only its small files can be the cause.
  raft::Result<void> order_repair_instead_of(const raft::Error& error, std::optional<raft::DamagedPart> part,
                                             const raft::ClusterConfig& cluster, ReplicaServer& server);

 private:
  raft::Result<void> order(const raft::Error& error, std::optional<raft::DamagedPart> suspect,
                           bool has_failed, const raft::ClusterConfig& cluster, ReplicaServer& server);

  const Config& config_;
  const DataDirectory directory_;
  const VerifyLog verify_log_;
  const Stored stored_;
  const raft::LogSink log_;
  Clock::time_point next_attempt_;
  std::string refusal_;                       // as last logged
  std::optional<std::uint64_t> check_nonce_;  // see raft::RepairRequest
  mutable std::mutex mutex_;                  // guards the following member
  std::optional<raft::Damage> damage_;
};

}  // namespace kv::member
