// A workload for the state machine, and the expected result.
#pragma once

#include <map>
#include <string>
#include <variant>
#include <vector>

#include "libkv/machine/state_machine.h"

namespace crash {

/// Entries that are applied in one batch.
using Apply = std::vector<raft::Entry>;
struct Sync {};
struct CompactSome {};
struct CollectGarbage {};
struct Defragment {};
/// Installs a snapshot from another member, whose last entry is `last`.
struct Install {
  raft::Index last;
};
using StateStep = std::variant<Apply, Sync, CompactSome, Install, CollectGarbage, Defragment>;

/// The expected keys and values.
using Keys = std::map<std::string, std::string>;

struct StateScript {
  std::vector<StateStep> steps;
  std::vector<raft::Entry>
      entries;  ///< all entries from index 2 on, including those that are only part of a snapshot
  std::map<raft::Index, Keys> keys;  ///< the expected content after each entry
};

/// With kGenerations, the command version is raised after a sixth of the script.
enum class StateLayout : std::uint8_t { kOneDatabase, kGenerations };

/// Returns random puts, deletes, transactions, compactions, leases, users and members, with syncs and two
/// installed snapshots in between.
StateScript make_state_script(std::uint64_t seed, int steps, std::size_t value_bytes_max, StateLayout layout);

}  // namespace crash
