// Turns the data directory of a member into a new cluster, of which it is the only member. This is for the
// case that a majority of the members is lost for good.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libkv/member/config.h"
#include "libkv/session/session_limits.h"
#include "libraft/base/result.h"
#include "libraft/base/wall_clock.h"
#include "libraft/core/membership.h"
#include "libraft/core/types.h"

namespace kv::member {

/// Called with a description of each step before it begins.
using RecoveryProgress = std::function<void(const std::string&)>;

struct RecoveryOptions {
  std::string data_dir;
  std::string wal_dir;
  /// Returns those of the other members that are running in this cluster.
  std::function<std::set<raft::NodeId>(std::uint64_t cluster, const std::vector<kv::MemberInfo>& others)>
      find_running;
  RecoveryProgress progress;
  std::uint64_t now = raft::wall_clock_now();  ///< from which the new revision follows
  std::uint64_t cluster = draw_id();           ///< the ID of the new cluster
  leveldb::Env* disk = nullptr;                ///< as in Environment
  /// Returns whether a running member can complete a linearizable read. Null: none can.
  std::function<bool(const kv::MemberInfo& member)> has_quorum = nullptr;
  /// False if the request may be older than the restore that has created the directory.
  bool may_be_unstarted = true;
  kv::SessionLimits sessions;  ///< those of the members; only tests change them
};

/// `config` must exist longer than the result.
KV_EXPORT RecoveryOptions recovery_options(const Config& config, RecoveryProgress progress);

struct Recovery {
  Identity identity;  ///< the new one
  std::string name;
  std::vector<kv::MemberInfo> others;  ///< the members of the old cluster that are not in the new one
  std::int64_t old_revision = 0;       ///< after the last entry of the log
  std::int64_t revision = 0;           ///< of the new cluster
  raft::Index last;                    ///< the last entry of the old log
  /// The number of commands at the end of the log that were not known to be committed.
  std::uint64_t uncertain = 0;
  std::string copy;  ///< the directory with the old data
};

/// Applies the whole log, writes the result as the state of a new cluster with a random ID, and keeps a copy
/// of the old data in <data_dir>/before-recovery-<old cluster ID>. Returns nothing, and keeps the cluster, if
/// this member is already the only one. In both cases, the next start may have any name and peer URLs.
///
/// Until the new state is complete and durable, the old data is not changed. After that,
/// finish_recovery() completes the recovery if the process has crashed.
///
/// Errors: kUnavailable if this member is running, or the cluster has a majority with or without it,
/// kNotFound if there is no data, kMismatch if the data cannot be used, and those of the databases.
KV_EXPORT raft::Result<std::optional<Recovery>> recover_member(const RecoveryOptions& options);

/// Completes a recovery that was interrupted after the point of no return. Returns false if there is none.
/// Must be called before anything opens the data directory.
KV_EXPORT raft::Result<bool> finish_recovery(const std::string& data_dir, const std::string& wal_dir,
                                             const RecoveryProgress& progress, leveldb::Env* disk = nullptr);

/// Carries out --force-new-cluster, unless the previous start had it too: an option that was left in the
/// settings must not remove the members that were added since. `check_ports` is called before any change.
raft::Result<void> recover_if_forced(const Config& config, const raft::LogSink& log,
                                     const RecoveryProgress& progress,
                                     const std::function<raft::Result<void>()>& check_ports);

/// Records that this start has --force-new-cluster, if so. The caller must hold the lock of the log.
raft::Result<void> record_force_option(const Config& config, const Identity& identity);

/// Called after a successful start. If it lacks --force-new-cluster, lets the option act again.
void rearm_force_option(const Config& config, const raft::LogSink& log);

/// Returns whether this member was recovered, or started with --force-new-cluster, and has not been started
/// without that option since. `if_unreadable` is the answer if the disk cannot read the record of that; by
/// default, a read error cannot repeat a recovery.
raft::Result<bool> was_recovered(const DataDirectory& directory, bool if_unreadable = true);

/// Returns the text that tells a user the result of a recovery, and what to do next.
KV_EXPORT std::string describe(const Recovery& recovery);

}  // namespace kv::member
