// Converts numbers, durations and sizes to and from text.
#pragma once

#include <charconv>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/export.h"

namespace raft {

/// Parses all of `text` with std::from_chars, to which `format` is passed: a base, or a std::chars_format.
template <class Number>
std::optional<Number> parse_number(std::string_view text, auto... format) {
  Number number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, format...);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

/// Parses a decimal integer. Returns nothing for anything else, including white space around it.
RAFT_EXPORT std::optional<std::int64_t> parse_integer(std::string_view text);

/// Parses a duration in Go's format: "300ms", "5s", "1m30s", "1.5h". A number without a unit is in seconds.
/// Returns nothing for anything else, including negative durations and those of more than 100 years.
RAFT_EXPORT std::optional<std::chrono::nanoseconds> parse_duration(std::string_view text);

/// Formats a number in lower-case hexadecimal, with leading zeros up to `digits_min`.
RAFT_EXPORT std::string format_hex(std::uint64_t value, std::size_t digits_min = 0);

/// Formats a number with `digits` digits after the decimal point.
RAFT_EXPORT std::string format_fixed(double value, int digits);

/// Formats a duration like Go, e.g. "1.983306ms", "5.000957465s", "2m3s".
RAFT_EXPORT std::string format_duration(std::chrono::nanoseconds duration);

/// Formats a size in powers of 1000 like etcdctl, e.g. "20 kB", "1.5 GB".
RAFT_EXPORT std::string format_bytes(std::uint64_t bytes);

}  // namespace raft
