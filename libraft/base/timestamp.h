// Points in time as text. They are in milliseconds since 1970.
#pragma once

#include <array>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <string>

namespace raft {

/// Formats a time as in RFC 3339, in UTC: 2026-12-17T13:00:05.120Z, or without milliseconds if they are 0.
inline std::string format_timestamp(std::uint64_t time) {
  const auto seconds = static_cast<std::time_t>(time / 1000);
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  std::array<char, 64> text{};
  const std::size_t length = std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S", &parts);
  std::string formatted(text.data(), length);
  if (time % 1000 != 0) {
    std::snprintf(text.data(), text.size(), ".%03u", static_cast<unsigned>(time % 1000));
    formatted += text.data();
  }
  return formatted + 'Z';
}

}  // namespace raft
