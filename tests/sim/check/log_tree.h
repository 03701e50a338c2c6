// Records all histories of a cluster as a tree of applied entries. It only has branches after a fork.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include "libkv/machine/state_machine.h"
#include "tests/sim/cluster/event_queue.h"

namespace sim {

/// A hash of everything in the entry but its index.
std::uint64_t fingerprint(const raft::Entry& entry);

inline constexpr Micros kNeverApplied = std::numeric_limits<Micros>::max();

/// An entry in one history.
struct LoggedEntry {
  raft::Entry entry;
  std::optional<kv::Outcome> outcome;  ///< of a command that a member has applied
  /// Clones do not count, because no client sees their states.
  Micros first_applied = kNeverApplied;
  const LoggedEntry* previous = nullptr;
};

/// One history, from entry 2 on. Entry 1 creates the cluster, and is in no log.
using Branch = std::vector<const LoggedEntry*>;

/// Not thread-safe.
class LogTree {
 public:
  /// Returns `entry` as the successor of `previous`, which is null for the first one. Adds it if it is new.
  const LoggedEntry* append(const LoggedEntry* previous, const raft::Entry& entry, Micros now,
                            const kv::Outcome* outcome = nullptr);
  /// `machine` has applied `entries` after `previous`. Returns the last of them.
  const LoggedEntry* record(const LoggedEntry* previous, std::span<const raft::Entry> entries,
                            std::span<const kv::AppliedCommand> outcomes, const kv::KvStateMachine& machine,
                            Micros now);
  /// The last entry of a state that was opened or installed. Null if no member has reached it by applying.
  [[nodiscard]] const LoggedEntry* find(const kv::KvStateMachine& machine) const;
  [[nodiscard]] static Branch branch_to(const LoggedEntry* last);

 private:
  /// After a fork, two leaders can have the same term, so the index and the term do not identify a state.
  using StateId = std::tuple<raft::Index, raft::Term, std::uint64_t>;

  static StateId id_of(const kv::KvStateMachine& machine);

  std::map<std::pair<const LoggedEntry*, std::uint64_t>, LoggedEntry>
      entries_;  // by predecessor and fingerprint
  std::map<StateId, const LoggedEntry*> states_;
};

}  // namespace sim
