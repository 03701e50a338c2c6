#include "tests/sim/check/log_tree.h"

#include <xxhash.h>

#include <algorithm>
#include <array>

namespace sim {

std::uint64_t fingerprint(const raft::Entry& entry) {
  const std::array header{entry.term.value(), static_cast<std::uint64_t>(entry.type), entry.time};
  return XXH64(entry.bytes().data(), entry.bytes().size(), XXH64(header.data(), sizeof(header), 0));
}

const LoggedEntry* LogTree::append(const LoggedEntry* previous, const raft::Entry& entry, Micros now,
                                   const kv::Outcome* outcome) {
  const auto [found, is_new] = entries_.try_emplace({previous, fingerprint(entry)});
  LoggedEntry& logged = found->second;
  if (is_new) logged = {.entry = entry, .outcome = {}, .previous = previous};
  logged.first_applied = std::min(logged.first_applied, now);
  if (outcome != nullptr && !logged.outcome) logged.outcome = {outcome->revision, outcome->result};
  return &logged;
}

const LoggedEntry* LogTree::record(const LoggedEntry* previous, std::span<const raft::Entry> entries,
                                   std::span<const kv::AppliedCommand> outcomes,
                                   const kv::KvStateMachine& machine, Micros now) {
  for (const raft::Entry& entry : entries) {
    const bool has_outcome = !outcomes.empty() && outcomes.front().index == entry.index;
    previous = append(previous, entry, now, has_outcome ? &outcomes.front().outcome : nullptr);
    if (has_outcome) outcomes = outcomes.subspan(1);
  }
  states_.try_emplace(id_of(machine), previous);
  return previous;
}

LogTree::StateId LogTree::id_of(const kv::KvStateMachine& machine) {
  return {machine.applied().index, machine.applied().term, machine.state_hash().hash};
}

const LoggedEntry* LogTree::find(const kv::KvStateMachine& machine) const {
  const auto found = states_.find(id_of(machine));
  return found == states_.end() ? nullptr : found->second;
}

Branch LogTree::branch_to(const LoggedEntry* last) {
  Branch branch;
  for (; last != nullptr; last = last->previous) branch.push_back(last);
  std::ranges::reverse(branch);
  return branch;
}

}  // namespace sim
