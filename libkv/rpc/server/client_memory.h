// The memory that a server holds for its clients.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

namespace kv::rpc {

enum class Pressure : std::uint8_t {
  kNone,
  kShort,  ///< large responses are made in small chunks, as their clients read them
  kFull,   ///< calls that need more than kAllowanceBytes wait, and stalled ones are ended (stall_rule.h)
};

/// One connection cannot use up the memory of all.
constexpr std::size_t connection_share(std::size_t bytes_max) {
  return bytes_max / 4;
}

/// The totals of all I/O threads. Thread-safe.
struct ClientMemory {
  explicit ClientMemory(std::size_t limit) : bytes_max(limit) {}

  /// Requests do not count: they have limits of their own, and must not make responses wait.
  [[nodiscard]] Pressure pressure() const {
    const std::size_t used = responses + tasks;
    if (used > bytes_max) return Pressure::kFull;
    return used > connection_share(bytes_max) ? Pressure::kShort : Pressure::kNone;
  }

  const std::size_t bytes_max;
  std::atomic<std::size_t> responses = 0;  ///< queued, or needed to make their next chunks
  std::atomic<std::size_t> tasks = 0;      ///< granted to slow tasks
  std::atomic<std::size_t> requests = 0;   ///< that have not arrived completely, as of the last review
  std::atomic<std::size_t> holders = 0;    ///< connections with such responses or requests, likewise
};

}  // namespace kv::rpc
