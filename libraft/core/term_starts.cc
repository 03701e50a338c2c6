#include "libraft/core/term_starts.h"

#include <algorithm>

namespace raft {

std::vector<TermStart> term_starts_until(std::span<const TermStart> starts, Index last) {
  while (!starts.empty() && starts.back().index > last) starts = starts.first(starts.size() - 1);
  starts = starts.last(std::min(starts.size(), kTermStartsMax));
  return {starts.begin(), starts.end()};
}

std::vector<TermStart> merge_term_starts(std::vector<TermStart> preferred,
                                         std::span<const TermStart> others) {
  preferred.insert(preferred.end(), others.begin(), others.end());
  std::ranges::stable_sort(preferred, {}, &TermStart::index);
  preferred.erase(std::ranges::unique(preferred, {}, &TermStart::index).begin(), preferred.end());
  return preferred;
}

std::optional<Index> find_lost_entry(std::span<const TermStart> own, EntryId committed,
                                     std::span<const TermStart> theirs, EntryId last) {
  const auto start = std::ranges::find(own, committed.term, &TermStart::term);
  const Index first_of_term = start == own.end() ? committed.index : start->index;
  // Terms never decrease along a log.
  const auto is_behind = [&](EntryId id) { return id.index >= committed.index && id.term < committed.term; };
  for (const TermStart& other : theirs) {
    if (other.index <= committed.index && other.term > committed.term) return other.index;
    if (other.index > Index() && is_behind({other.index.previous(), other.previous_term}))
      return first_of_term;
    if (start == own.end() || other.term != start->term) continue;
    const bool has_other_time = other.time != start->time && other.time != 0 && start->time != 0;
    if (other.index != start->index || has_other_time) return first_of_term;
  }
  return is_behind(last) ? std::optional(first_of_term) : std::nullopt;
}

}  // namespace raft
