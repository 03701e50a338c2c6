// The complete state of a member: its database is not synced, so after a power failure, or while the member
// is running, only its log contains the newest entries.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "libkv/export.h"
#include "libkv/machine/state_machine.h"
#include "libraft/base/result.h"
#include "libraft/core/types.h"
#include "libraft/log/log_store.h"

namespace leveldb {
class Env;
}

namespace raft {
class OverlayEnv;
}

namespace kv {

/// Where the files of a member are.
struct MemberPaths {
  std::string states;  ///< DataDirectory::states()
  std::string log;     ///< DataDirectory::log()
};

struct CompleteStateOptions {
  leveldb::Env* env = nullptr;  ///< not owned; the entries are applied to the database in this Env
  MemberPaths paths;
  std::uint64_t cluster_id = 0;
  raft::NodeId self;
  /// See member::members_of_first_state(). With them, a first state that is empty or missing is created anew.
  std::vector<MemberInfo> initial_members = {};
  /// Also apply the entries that are not known to be committed.
  bool uncommitted = false;
  /// Called after each batch with the last entry in it, and the last one that will be applied. May be empty.
  std::function<void(raft::Index, raft::Index)> progress;
  /// Called with the last applied entry before the log is applied, and may refuse that. May be empty.
  std::function<raft::Result<void>(raft::EntryId, const raft::LogState&)> check_parts;
  SessionLimits sessions;        ///< see KvStateMachineOptions
  bool use_saved_index = false;  ///< likewise; most records are then only verified when they are read
};

struct CompleteState {
  std::unique_ptr<KvStateMachine> machine;
  raft::LogState log;
  /// The last entry that is known to be committed: because the log or the database says so, or because this
  /// member is the only voter.
  raft::Index committed;
  std::uint64_t uncertain = 0;  ///< the number of commands after `committed`
};

/// Applies the entries of a log to a state machine, in batches, while the log is read.
class LogApplier {
 public:
  /// `applied` is called after each batch with its last entry. It may be empty.
  explicit LogApplier(KvStateMachine& machine, std::function<void(raft::Index)> applied = nullptr)
      : machine_(machine), applied_(std::move(applied)), next_(machine.applied().index.next()) {}

  /// Ignores an entry that does not follow the previous one, and all entries after an error.
  void add(const raft::Entry& entry);
  /// Applies the entries that were added since the last batch. Returns the first error of any batch.
  [[nodiscard]] raft::Result<void> flush();

 private:
  KvStateMachine& machine_;
  const std::function<void(raft::Index)> applied_;
  raft::Index next_;
  std::vector<raft::Entry> batch_;
  std::size_t bytes_ = 0;
  raft::Result<void> status_;
};

/// Opens the database of a member, and applies the entries of its log. Fails with kCorruption if one of them
/// is damaged, or if they do not fit together.
KV_EXPORT raft::Result<CompleteState> open_complete_state(const CompleteStateOptions& options);

/// Opens the database from which a member would start if its log began after the entry `log_base`.
KV_EXPORT raft::Result<std::unique_ptr<KvStateMachine>> open_state_for_log(
    const CompleteStateOptions& options, raft::Index log_base);

/// Opens the newest database of a member without its log.
KV_EXPORT raft::Result<std::unique_ptr<KvStateMachine>> open_state_without_log(
    const CompleteStateOptions& options);

/// A database of a member.
struct StoredState {
  std::string path;
  raft::Index installed_at;
  raft::EntryId applied;
};

/// Returns the readable databases of a member in ascending order. Changes nothing.
KV_EXPORT raft::Result<std::vector<StoredState>> stored_states(leveldb::Env& env, const std::string& states);

/// Returns kCorruption if the log does not continue from the database that a member would open, as it checks
/// itself at its start.
KV_EXPORT raft::Result<void> compare_with_log(const std::vector<StoredState>& states,
                                              const raft::LogState& log);

/// Pins the files of a member, which may be running. The log is pinned last, so it is at least as new as the
/// databases.
KV_EXPORT raft::Result<void> pin_member(raft::OverlayEnv& env, const MemberPaths& paths);

}  // namespace kv
