// Reads the IDs of leases and clusters in the forms in which the tools and etcdctl print them.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "libraft/base/units.h"

namespace tools {

/// An ID is hexadecimal, unless it has too many digits for that or the prefix "dec:". Returns a negative
/// number in two's complement.
inline std::optional<std::uint64_t> parse_id(std::string_view text) {
  const auto take = [&text](std::string_view prefix) {
    const bool has_it = text.starts_with(prefix);
    if (has_it) text.remove_prefix(prefix.size());
    return has_it;
  };
  const bool is_marked = take("dec:");
  const bool is_negative = take("-");
  const bool is_decimal = is_marked || (!take("0x") && text.size() > 16 && !text.starts_with('0'));
  const auto id = raft::parse_number<std::uint64_t>(text, is_decimal ? 10 : 16);
  if (!id || (is_negative && *id > std::uint64_t{1} << 63U)) return std::nullopt;
  return is_negative ? 0 - *id : *id;
}

}  // namespace tools
