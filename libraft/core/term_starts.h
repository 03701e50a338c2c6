// Compares the history of a member with that of a snapshot, which has no entries.
//
// If a reverted disk has helped to elect a leader, there are two histories. They part at the first entry of a
// term, so it is enough to compare where their terms begin. Both may even have the same term at the same
// index, because the disk has also forgotten a vote. The time of the term's first entry tells them apart.
//
// A list of TermStarts is ascending, and may have gaps. Each element is compared by itself, so a gap can hide
// a contradiction, but never suggests one.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "libraft/core/types.h"

namespace raft {

/// Returns the newest kTermStartsMax of those at or before `last`.
std::vector<TermStart> term_starts_until(std::span<const TermStart> starts, Index last);

/// Returns those of both lists. For an index that is in both, `preferred` counts.
std::vector<TermStart> merge_term_starts(std::vector<TermStart> preferred, std::span<const TermStart> others);

/// A member knows the terms `own`, and has committed the entries up to `committed`. Returns one of these
/// entries that the history of a snapshot lacks, which ends with `last` and has the terms `theirs`.
std::optional<Index> find_lost_entry(std::span<const TermStart> own, EntryId committed,
                                     std::span<const TermStart> theirs, EntryId last);

}  // namespace raft
