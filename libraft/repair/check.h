// The rules of the periodic check of a running member's files. Pure functions.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "libraft/base/result.h"

namespace raft {

inline constexpr std::chrono::seconds kDamageCheckIntervalMin{10};

/// The time between two checks that read `bytes`. It grows with them, so that checks take about 0.1 % of a
/// CPU core on average, up to the size at which they run once an hour.
inline std::chrono::seconds damage_check_interval(std::uint64_t bytes) {
  constexpr std::uint64_t kCheckedBytesPerSecond = 256U << 10U;
  return std::clamp<std::chrono::seconds>(std::chrono::seconds(bytes / kCheckedBytesPerSecond),
                                          kDamageCheckIntervalMin, std::chrono::hours(1));
}

/// Repeats `verify` until it succeeds or keeps returning the same error; otherwise returns kCancelled. A file
/// that the member removes during the check looks like damage, but the error names another file each time.
inline Result<void> verify_changing_files(const std::string& where,
                                          const std::function<Result<void>()>& verify) {
  constexpr int kAttempts = 4;
  constexpr int kEqualErrorsOfDamage = 3;
  std::string previous;
  for (int attempt = 0, equal = 0; attempt < kAttempts; ++attempt) {
    auto verified = verify();
    if (verified) return verified;
    equal = std::exchange(previous, verified.error().text()) == verified.error().text() ? equal + 1 : 1;
    if (equal == kEqualErrorsOfDamage) return verified;
  }
  return fail(ErrorCode::kCancelled, where, "changes too often to be verified");
}

}  // namespace raft
