// Makes writes in sessions idempotent: a write is applied once, even if the log contains it several times.
#pragma once

#include <optional>
#include <vector>

#include "libkv/machine/outcome.h"
#include "libkv/machine/tables/replicated_table.h"
#include "libkv/mvcc/store.h"
#include "libkv/session/session_table.h"

namespace kv {

/// The results of writes in sessions. Only the apply thread reads them, so they are not published.
class ReplicatedSessions final : public ReplicatedTable, public SessionTable {
 public:
  ReplicatedSessions(std::vector<ReplicatedTable*>& tables, const SessionLimits& limits)
      : ReplicatedTable(tables), SessionTable(limits) {}
  [[nodiscard]] raft::Result<void> load(const Store& store) override;
};

/// The outcome of an earlier attempt at a write.
struct StoredOutcome {
  Outcome outcome;
  std::string user;  ///< who made the write; empty if this was not stored
};

/// Returns the outcome of an earlier attempt at this write, or nullopt if it has to be applied now. If the
/// earlier outcome is no longer stored, the result is an Outcome with the error kSessionExpired or
/// kResultDiscarded. `entry` is the index of the log entry that contains the write. Fails with kCorruption if
/// the stored outcome cannot be decoded.
raft::Result<std::optional<StoredOutcome>> find_outcome(const Store& store, const SessionTable& sessions,
                                                        const SessionTag& tag, raft::Index entry);

/// Stores the outcome of a write for later attempts, as part of the current batch. `user` may be empty.
void store_outcome(Store& store, SessionTable& sessions, const SessionTag& tag, raft::Index entry,
                   const Outcome& outcome, const std::string& user);

/// Replaces the stored outcomes that contain a value that was compacted by the error kResultDiscarded, as
/// part of the current batch. Otherwise they would keep deleted values for as long as their sessions exist.
void discard_compacted_outcomes(Store& store, SessionTable& sessions);

}  // namespace kv
