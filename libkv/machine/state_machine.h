// The replicated state machine: applies log entries to the key-value store and returns their outcomes. It is
// deterministic: without clocks, threads and waiting, the same entries result in the same state on every
// member. The simulator runs the same code.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "libkv/export.h"
#include "libkv/lease/shared_lease_table.h"
#include "libkv/machine/command.h"
#include "libkv/machine/command_version.h"
#include "libkv/machine/outcome.h"
#include "libkv/mvcc/change.h"
#include "libkv/mvcc/database_snapshot.h"
#include "libkv/mvcc/read_view.h"
#include "libkv/mvcc/state_hash.h"
#include "libkv/session/session_limits.h"
#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/core/snapshot.h"
#include "libraft/core/types.h"

namespace leveldb {
class Env;
}

namespace raft {
class WriteBehind;
}

namespace kv {

class AuthTable;
class SessionTable;
struct ReplicatedState;
struct StoreCore;

/// The hash of the state is recorded every so many log entries, to compare it with that of the other members.
inline constexpr std::uint64_t kStateHashInterval = 16;

/// Functions that observe a state machine, for metrics. They are called on the thread that executes the
/// operation.
struct StateMachineObserver {
  using Duration = std::chrono::nanoseconds;

  /// Returns the current time of a steady clock, because the state machine has none of its own. If it is
  /// empty, no durations are measured; otherwise the next three functions must be set.
  std::function<Duration()> clock;
  std::function<void(Duration)> applied;    ///< a batch of entries was applied
  std::function<void(Duration)> synced;     ///< the applied state was made durable
  std::function<void(Duration)> reclaimed;  ///< the files were rewritten
  /// Called with the number of bytes of a snapshot that have been received so far, and with 0 when the
  /// transfer has ended. May be empty.
  std::function<void(std::uint64_t)> receiving;
};

struct KvStateMachineOptions {
  leveldb::Env* env = nullptr;  ///< not owned
  std::string path;             ///< DataDirectory::states(): one directory for each state (FORMAT.md)
  /// The initial members. Only used to create a new state.
  std::vector<MemberInfo> members;
  std::size_t value_cache_bytes = 64U << 20U;
  std::size_t write_buffer_bytes = 8U << 20U;  ///< memory that LevelDB fills before it writes a table
  bool use_saved_index = false;                ///< see StoreOptions::use_saved_index
  std::uint64_t cluster_id = 0;  ///< part of every snapshot; snapshots of other clusters are rejected
  /// The index of the entry before the first one in the log. Determines which directory contains the current
  /// state.
  raft::Index log_base;
  /// The entry up to which a new state counts as applied. {1,1} for an initial member, because entry 1
  /// creates the initial members. If a new state has members, all that are not learners are voters, as of
  /// this entry.
  raft::EntryId first;
  std::uint32_t supported_version =
      kSupportedVersion;  ///< the newest supported command version; tests change it
  /// Must be the same on every member, and must never change.
  SessionLimits sessions;
  StateMachineObserver observer;
  /// Lets a ReplicaServer with a slow disk apply entries before its log has them. Another thread then writes
  /// them to `env` later, and until then they are missing from open_rows(), snapshots and sync().
  bool applies_early = false;
};

/// The outcome of an applied command, for the member that proposed it.
struct AppliedCommand {
  raft::Index index;
  raft::NodeId origin;
  std::uint64_t sequence = 0;
  Outcome outcome;
  /// The command was a retry in a session: `outcome` is that of the first attempt, and nothing was changed.
  bool is_retry = false;
};

/// Returns whether a client of this member waits for the outcome of a command.
using IsAwaited = std::function<bool(raft::NodeId origin, std::uint64_t sequence)>;

/// open(), apply(), state_hashes(), collect(), take_changes(), install(), compact_some() and sync()
/// must be called from one thread. All other methods are thread-safe, except where noted.
class KV_EXPORT KvStateMachine {
 public:
  /// Opens the newest state from which the log continues and deletes all others, or creates a new state.
  /// Fails with kCorruption if there is a gap between the newest state and the log, and with kMismatch if the
  /// cluster uses commands that this program does not support.
  static raft::Result<std::unique_ptr<KvStateMachine>> open(const KvStateMachineOptions& options);
  /// Only for open().
  KvStateMachine(KvStateMachineOptions options, std::unique_ptr<ReplicatedState> state);
  ~KvStateMachine();
  KvStateMachine(const KvStateMachine&) = delete;
  KvStateMachine& operator=(const KvStateMachine&) = delete;

  /// The last entry that is contained in the state. It is stored in the same atomic write as the changes
  /// (libkv/README.md#design-decisions).
  [[nodiscard]] raft::EntryId applied() const;

  /// Applies the entries that follow applied() in one atomic write, and then publishes a new view. If it
  /// fails, nothing of the batch is visible, and the member must stop: all later calls fail as well. It fails
  /// if the disk does, and with kMismatch if the cluster begins to use commands that this program does not
  /// support.
  [[nodiscard]] raft::Result<std::vector<AppliedCommand>> apply(std::span<const raft::Entry> entries);
  /// The same with little time and memory for results. The outcomes of commands that are not awaited lack the
  /// keys and values that these return, and the others may have them in Outcome::unread.
  [[nodiscard]] raft::Result<std::vector<AppliedCommand>> apply(std::span<const raft::Entry> entries,
                                                                const IsAwaited& is_awaited);

  /// The hash of the state after every entry of the last apply() whose index is a multiple of
  /// kStateHashInterval.
  [[nodiscard]] const std::vector<StateHash>& state_hashes() const;
  /// The hash of the state that is currently published.
  [[nodiscard]] StateHash state_hash() const;
  /// Selects which changes of keys the next apply() records for take_changes(). Does not affect the state.
  void collect(Collect how);
  /// The changes that the last apply() recorded.
  [[nodiscard]] CollectedChanges take_changes();

  /// Deletes a limited number of compacted records. Returns false if there are none, and also while readers
  /// of an older view need them; compacting() tells the difference.
  [[nodiscard]] raft::Result<bool> compact_some();

  /// Returns how many calls of compact_some() keep pace with the writes since the last call. Only for its
  /// thread.
  [[nodiscard]] std::uint64_t take_owed_steps();

  /// Whether compact_some() has yet to delete a state that install() has replaced. Only for its thread.
  [[nodiscard]] bool has_retired_states() const { return !retired_.empty(); }

  /// Makes everything that was applied durable. Must be called before the corresponding log entries are
  /// deleted.
  [[nodiscard]] raft::Result<void> sync();
  /// The same for what was applied before the call, while another thread goes on applying. After an error,
  /// the caller must stop that.
  [[nodiscard]] raft::Result<void> sync_published() const;

  /// Saves the key index, so that the next start with use_saved_index is much faster. To be called before the
  /// state machine is destroyed.
  [[nodiscard]] raft::Result<void> save_index() const;

  /// The rows of the current state, as they are now. open_snapshot() reads them too.
  [[nodiscard]] std::unique_ptr<DatabaseSnapshot> open_rows() const;
  /// The directories of the databases that the current state consists of. The first one contains the others.
  [[nodiscard]] std::vector<std::string> directories() const;
  /// Opens a consistent snapshot of the current state, which can be read while writes continue. It covers at
  /// least the entries up to applied() at the time of the call. Files that are replaced later keep their
  /// disk space until the snapshot is closed, so close it soon.
  [[nodiscard]] raft::Result<std::unique_ptr<raft::SnapshotSource>> open_snapshot() const;
  /// The same in the fastest format that all members can read. It is only for receive_snapshot(), which must
  /// get the chunks as they were read. Their size limit must be at least 12 bytes.
  [[nodiscard]] raft::Result<std::unique_ptr<raft::SnapshotSource>> open_snapshot_for_member() const;

  /// Creates a new state beside the current one, from a snapshot that another member sends. If a part of this
  /// snapshot was received before a restart, the sink begins with it. Only one at a time. The sink may be
  /// written by any thread. Fails with kInvalidArgument if the current state was itself installed at the last
  /// entry of the snapshot.
  [[nodiscard]] raft::Result<std::unique_ptr<raft::SnapshotSink>> receive_snapshot(
      const raft::IncomingSnapshot& snapshot);
  /// Replaces the state by one that receive_snapshot() has completed and that the log has accepted. Existing
  /// views of the old state remain valid, and its directory is deleted when they are released. Fails with
  /// kInvalidArgument, without any effect, if the current state already contains the last entry of the new
  /// one.
  [[nodiscard]] raft::Result<void> install(std::unique_ptr<raft::SnapshotSink> sink);

  /// Internal: the writes that wait for the log. Null unless KvStateMachineOptions::applies_early is set.
  [[nodiscard]] raft::WriteBehind* write_behind() const;
  /// The last entry that is in the files. Only with applies_early can it be before the last applied one.
  [[nodiscard]] raft::Index stored() const;
  /// Whether all effects of a command are in this state, so that it can be applied before the log has it.
  [[nodiscard]] bool may_apply_early(const raft::Entry& entry) const;

  [[nodiscard]] ReadView view() const;
  /// Sorted by id.
  [[nodiscard]] std::vector<MemberInfo> members() const;
  /// The members that this one must be able to reach: see MemberTable::peers().
  [[nodiscard]] std::vector<MemberInfo> peers() const;
  /// The active alarms, sorted by type and then by member.
  [[nodiscard]] std::vector<Alarm> alarms() const;
  /// The voters and learners that the cluster should have according to the member table.
  [[nodiscard]] raft::MembershipTarget membership_target() const;
  /// All members that were ever removed, sorted by id.
  [[nodiscard]] std::vector<raft::NodeId> removed_members() const;
  /// Whether this member was removed and is no longer part of the last applied configuration. Before that,
  /// the other members may still need its vote.
  [[nodiscard]] bool was_removed(raft::NodeId id) const;
  /// The leases. Their function read() is thread-safe.
  [[nodiscard]] const SharedLeaseTable& leases() const;
  /// The stored outcomes of writes in sessions. Only for the thread that calls apply().
  [[nodiscard]] const SessionTable& sessions() const;
  /// Users and roles. Never older than view() if view() is called first.
  [[nodiscard]] std::shared_ptr<const AuthTable> auth() const;
  /// Whether authentication is enabled. As cheap as one atomic load, because every request checks it.
  [[nodiscard]] bool auth_enabled() const;
  /// The last applied configuration. Its index is 0 if there was none.
  [[nodiscard]] raft::Configuration configuration() const;
  /// The command version of the cluster, which determines the commands that may be proposed
  /// (command_version.h).
  [[nodiscard]] std::uint32_t command_version() const;
  /// The size of the files on disk, in bytes. At least 1.
  [[nodiscard]] std::uint64_t bytes_on_disk() const;
  /// Whether compacted records are still being deleted.
  [[nodiscard]] bool compacting() const;
  /// The last compacted revision whose records were deleted.
  [[nodiscard]] std::int64_t deleted_revision() const;
  /// The number of bytes that were written to the current state since it was opened.
  [[nodiscard]] std::uint64_t bytes_written() const;
  /// The size of the files on disk, in bytes, as currently reported by the file system. Files that only a
  /// reader still needs do not count.
  [[nodiscard]] std::uint64_t measure_bytes_on_disk() const;
  /// The same without the deleted rows whose space has yet to be released.
  [[nodiscard]] std::uint64_t measure_live_bytes() const;
  /// About how much that has grown since the state was opened.
  [[nodiscard]] std::int64_t growth() const;
  /// Rewrites the files to release the disk space of deleted data. Reads and writes continue meanwhile. May
  /// take long: `should_continue` is called from time to time, and the rewrite stops when it returns false.
  /// Requires an Env with a background thread. Only one call at a time.
  [[nodiscard]] raft::Result<void> reclaim(const std::function<bool()>& should_continue);
  /// Does one step of the regular work that keeps the deleted data below a third of the files. Returns true
  /// if there may be more. To be called about every second. Requirements as for reclaim().
  [[nodiscard]] raft::Result<bool> collect_garbage(const std::function<bool()>& should_continue);
  /// Like reclaim(), but rewrites files however little that gains: afterwards none that is in use contains a
  /// deleted row.
  [[nodiscard]] raft::Result<void> defragment(const std::function<bool()>& should_continue);
  /// The size of the tables that are not part of the state: they were replaced, or are being written.
  [[nodiscard]] std::uint64_t measure_unused_bytes() const;
  /// Removes the tables that were replaced. Returns the size of those, and of replaced states, that readers
  /// still keep. Requirements as for reclaim().
  [[nodiscard]] raft::Result<std::uint64_t> remove_replaced_files();
  /// Reads the whole state from disk, verifies it as a start would, and compares it with what is in memory.
  /// Needs little memory. Fails with kCancelled if `should_continue` returns false.
  [[nodiscard]] raft::Result<void> verify(const std::function<bool()>& should_continue) const;
  /// Returns the damage that a read, a rewrite or a transfer has met since the last call, if any. Thread:
  /// any.
  [[nodiscard]] std::optional<raft::Error> take_damage() const;
  /// The size of what is left of a transfer from before the start. It is removed when the state no longer
  /// needs that snapshot. Thread: any.
  [[nodiscard]] std::uint64_t abandoned_bytes() const;
  /// An estimate of the size of the live data, in bytes. At most bytes_on_disk().
  [[nodiscard]] std::uint64_t bytes_in_use() const;

 private:
  [[nodiscard]] raft::Result<std::vector<AppliedCommand>> apply_all(std::span<const raft::Entry> entries,
                                                                    const IsAwaited& is_awaited);
  /// Closes and deletes old states that no view uses any more.
  [[nodiscard]] raft::Result<void> delete_retired_states();
  void publish_retired_bytes();

  const KvStateMachineOptions options_;
  const std::unique_ptr<ReplicatedState> state_;
  std::vector<std::shared_ptr<StoreCore>> retired_;  // old states that views may still use
  std::vector<StateHash> state_hashes_;              // recorded by the last apply()
  std::optional<raft::Error> fault_;                 // the first error; all later operations return it
};

/// Evaluates a read-only Txn on a view, without a log entry (ETCD_API.md#txn). Requires is_read_only(txn).
KV_EXPORT std::expected<TxnResult, ReadFault> read_txn(const ReadView& view, const TxnOp& txn);

/// Like ReadView::fits(), for a read-only transaction. Both of its branches count.
KV_EXPORT bool fits(const ReadView& view, const TxnOp& txn, ReadBudget& budget);
/// Whether both branches contain only ranges.
KV_EXPORT bool is_read_only(const TxnOp& txn);

}  // namespace kv
