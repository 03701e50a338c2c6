#include "libraft/base/duration.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>

#include "libraft/base/units.h"

namespace raft {
namespace {

constexpr std::string_view kNumberCharacters = "0123456789.";
constexpr std::chrono::nanoseconds kDurationMax = std::chrono::days(36525);

/// A unit that Go does not have.
struct TimeUnit {
  std::string_view name;  // a word may also be in the plural
  std::int64_t seconds;
};
constexpr auto kTimeUnits = std::to_array<TimeUnit>({{"sec", 1},
                                                     {"second", 1},
                                                     {"min", 60},
                                                     {"minute", 60},
                                                     {"hour", 3600},
                                                     {"d", 86'400},
                                                     {"day", 86'400},
                                                     {"w", 604'800},
                                                     {"week", 604'800}});

std::optional<std::chrono::nanoseconds> duration_in(const std::string& number, const std::string& unit) {
  for (const auto& [name, seconds] : kTimeUnits) {
    if (unit != name && (name.size() == 1 || unit != std::string(name) + 's')) continue;
    const auto count = parse_duration(number);
    if (!count || *count > kDurationMax / seconds) return std::nullopt;
    return *count * seconds;
  }
  return unit.empty() ? std::nullopt : parse_duration(number + unit);
}

/// Removes up to `count` bytes from the front of `text`, and a space after them. Returns these bytes.
std::string take_token(std::string_view& text, std::size_t count) {
  std::string token(text.substr(0, count));
  text.remove_prefix(token.size());
  if (text.size() > 1 && text.starts_with(' ')) text.remove_prefix(1);
  return token;
}

}  // namespace

std::optional<std::chrono::nanoseconds> parse_duration_with_unit(std::string_view text) {
  std::chrono::nanoseconds total{0};
  do {
    const std::string number = take_token(text, text.find_first_not_of(kNumberCharacters));
    const std::string unit =
        take_token(text, std::min(text.find_first_of(kNumberCharacters), text.find(' ')));
    const auto part = duration_in(number, unit);
    if (!part || *part > kDurationMax - total) return std::nullopt;
    total += *part;
  } while (!text.empty());
  return total;
}

}  // namespace raft
