// Decides which generations are replaced by a copy of their live rows. A pure function.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "libraft/base/check.h"

namespace kv {

/// In bytes of keys and values.
struct GenerationSize {
  std::uint64_t bytes = 0;
  std::uint64_t dead = 0;

  /// Not for the root or a salvage, where only the dead rows are counted.
  [[nodiscard]] std::uint64_t live() const {
    RAFT_CHECK(dead <= bytes);
    return bytes - dead;
  }
};

/// Adjacent generations, by their positions.
struct CopyPlan {
  std::size_t begin = 0;
  std::size_t end = 0;

  bool operator==(const CopyPlan&) const = default;
};

/// Returns generations without live rows if there are any. Otherwise, if more than `dead_share_max` of all
/// bytes are dead, it returns the one with the largest dead share, and else small ones that can be merged.
/// Neighbours that are small or nearly as dead are included, up to `bytes_max` of live rows.
std::optional<CopyPlan> plan_copy(std::span<const GenerationSize> generations, double dead_share_max,
                                  std::uint64_t bytes_max);

}  // namespace kv
