// Builds a valid state from the damaged database of a member.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libkv/backup/restore.h"
#include "libkv/export.h"
#include "libkv/machine/state_machine.h"
#include "libkv/mvcc/storage/database.h"
#include "libkv/salvage/state_salvager.h"
#include "libraft/log/recover.h"

namespace kv {

/// A new state in a directory of its own.
struct RebuiltState {
  std::unique_ptr<KvStateMachine> machine;
  SalvagedState content;
};

struct RebuildOptions {
  std::uint64_t cluster_id = 0;
  leveldb::Env* disk = nullptr;  ///< not owned
  std::string work;              ///< a directory on `disk`, which must exist
  /// Later changes are left out, so that the entries after this mark can be applied.
  std::optional<EndMark> until = {};
  /// Other states of the cluster, from which missing records are taken. One that contradicts the database is
  /// ignored. Not owned.
  std::vector<const KvStateMachine*> donors = {};
};

/// Calls `read`, and applies those of the entries that it passes on which follow machine.applied() without a
/// gap.
KV_EXPORT raft::Result<void> apply_entries(KvStateMachine& machine,
                                           const std::function<void(const raft::EntryVisitor&)>& read);

/// What is readable of a database. Changes no file. Thread: one.
class KV_EXPORT DamagedDatabase {
 public:
  /// Opens the newest database in `states` that has readable rows. `files` must outlive the result.
  static raft::Result<DamagedDatabase> open(leveldb::Env& files, const std::string& states);

  /// The last end mark. If revision() is higher than its revision, later ones are lost.
  [[nodiscard]] const std::optional<EndMark>& last_mark() const { return mark_; }
  [[nodiscard]] std::int64_t revision() const { return revision_; }
  [[nodiscard]] backup::StateEnd end() const;
  /// Returns the first end mark whose entry is not before `index`.
  [[nodiscard]] raft::Result<std::optional<EndMark>> first_mark_from(raft::Index index) const;
  /// Returns when a revision was made, or 0 if that is not known.
  [[nodiscard]] std::uint64_t time_of(std::int64_t revision) const;

  [[nodiscard]] raft::Result<RebuiltState> rebuild(const RebuildOptions& options) const;

 private:
  DamagedDatabase() = default;

  [[nodiscard]] raft::Result<void> find_end();
  /// Passes the intact rows to `visit`, merged with the rows of `donors` that may have been lost.
  [[nodiscard]] raft::Result<void> read(const std::vector<const KvStateMachine*>& donors, bool lacks_keys,
                                        const DamagedStateVisitor& visit) const;
  [[nodiscard]] bool may_have_lost(std::string_view key, bool lacks_keys) const;
  [[nodiscard]] raft::Result<bool> agrees_with(const KvStateMachine& donor) const;

  std::unique_ptr<Database> rows_;
  std::unique_ptr<Database> checked_;  // the same, opened so that damage is an error; null if that fails
  bool tables_damaged_ = true;         // see SalvagedState
  std::optional<EndMark> mark_;
  std::int64_t revision_ = 0;
  std::uint64_t written_ = 0;  // see backup::StateEnd
};

}  // namespace kv
