// Counts requests by the API version that the client reports.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace kv::api {

/// Clients choose the version text freely. To limit the number of time series, only the first kVersionsMax
/// versions are counted separately; later ones and long ones are counted as "other". Thread-safe. Counting
/// takes no lock, except for the first request of a new version.
class ClientVersions {
 public:
  ClientVersions();

  /// An empty version is counted as "unknown".
  void count(std::string_view version);
  [[nodiscard]] std::vector<std::pair<std::string, std::uint64_t>> read() const;

 private:
  static constexpr std::size_t kVersionsMax = 16;
  static constexpr std::size_t kVersionBytesMax = 32;

  struct Slot {
    std::string version;  // never changes once the slot is in use
    std::atomic<std::uint64_t> requests = 0;
  };
  [[nodiscard]] Slot* find(std::string_view version);
  Slot& add(std::string_view version);

  std::array<Slot, kVersionsMax> slots_;
  std::atomic<std::size_t> used_ = 0;
  std::mutex adding_;  // guards the slots from used_ on
};

}  // namespace kv::api
