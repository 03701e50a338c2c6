#include "tools/common/keys/line_diff.h"

#include <algorithm>

namespace tools {
namespace {

using TextLines = std::span<const std::string_view>;

/// The search needs memory for the square of this number.
constexpr std::size_t kEditsMax = 1000;

/// reach[edits][deletions] is the number of lines of the first text that are dealt with after so many edits,
/// of which so many remove a line, while the others add one.
using Reach = std::vector<std::vector<std::size_t>>;

bool ends_with_deletion(const Reach& reach, std::size_t edits, std::size_t deletions) {
  return deletions == edits ||
         (deletions > 0 && reach[edits - 1][deletions - 1] >= reach[edits - 1][deletions]);
}

/// Follows the edits back from the end of both texts, and joins those without an equal line between them.
std::vector<Hunk> trace_back(const Reach& reach, std::size_t deletions, TextLines before, TextLines after) {
  std::vector<Hunk> hunks;
  for (std::size_t edits = reach.size() - 1; edits > 0; --edits) {
    const std::size_t next_edit = reach[edits][deletions];
    const std::size_t removed = ends_with_deletion(reach, edits, deletions) ? 1 : 0;
    deletions -= removed;
    const std::size_t x = reach[edits - 1][deletions];
    const std::size_t y = x + edits - 1 - 2 * deletions;
    if (hunks.empty() || x + removed != next_edit) hunks.emplace_back();
    hunks.back() = {before.subspan(x, hunks.back().removed.size() + removed),
                    after.subspan(y, hunks.back().added.size() + 1 - removed)};
  }
  std::ranges::reverse(hunks);
  return hunks;
}

std::size_t common_start_of(TextLines before, TextLines after) {
  return static_cast<std::size_t>(std::ranges::mismatch(before, after).in1 - before.begin());
}

}  // namespace

std::vector<std::string_view> split_lines(std::string_view text) {
  std::vector<std::string_view> lines;
  for (; !text.empty(); text.remove_prefix(lines.back().size()))
    lines.push_back(text.substr(0, std::min(text.find('\n'), text.size()) + 1));
  return lines;
}

// The greedy algorithm of E. Myers, "An O(ND) Difference Algorithm and Its Variations": it extends the best
// scripts by one edit in each round, and then passes all lines that are equal.
std::vector<Hunk> diff_lines(TextLines before, TextLines after) {
  while (!before.empty() && !after.empty() && before.back() == after.back()) {
    before = before.first(before.size() - 1);
    after = after.first(after.size() - 1);
  }
  Reach reach;
  for (std::size_t edits = 0; edits <= kEditsMax; ++edits) {
    reach.emplace_back();
    for (std::size_t deletions = 0; deletions <= edits; ++deletions) {
      std::size_t x = 0;
      if (edits > 0) {
        x = ends_with_deletion(reach, edits, deletions) ? reach[edits - 1][deletions - 1] + 1
                                                        : reach[edits - 1][deletions];
      }
      const std::size_t y = x + edits - 2 * deletions;
      const bool is_inside = x < before.size() && y < after.size();
      const std::size_t equal = is_inside ? common_start_of(before.subspan(x), after.subspan(y)) : 0;
      reach.back().push_back(x + equal);
      if (x + equal == before.size() && y + equal == after.size())
        return trace_back(reach, deletions, before, after);
    }
  }
  const std::size_t equal = common_start_of(before, after);
  return {{before.subspan(equal), after.subspan(equal)}};
}

}  // namespace tools
