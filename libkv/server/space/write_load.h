// Tells whether a member writes much. Deprecated: kvd stores its state in the same way under any load.
#pragma once

#include <chrono>
#include <cstdint>

namespace kv {

/// The load is high once `bytes` were written at the rate, and until the rate is half of that.
struct HighLoad {
  std::uint64_t bytes = 8U << 20U;
  std::uint64_t bytes_per_second = 2U << 20U;
};

/// Thread: one.
class WriteLoad {
 public:
  using Clock = std::chrono::steady_clock;

  static constexpr std::chrono::milliseconds kInterval{250};

  explicit WriteLoad(const HighLoad& high) : high_(high) {}

  /// `written` is the total so far. It may begin again at 0.
  [[nodiscard]] bool is_high(Clock::time_point now, std::uint64_t written) {
    if (now - measured_at_ < kInterval) return is_high_;
    const std::uint64_t bytes = written >= written_ ? written - written_ : written;
    const double rate =
        static_cast<double>(bytes) / std::chrono::duration<double>(now - measured_at_).count();
    const bool continues = rate >= static_cast<double>(high_.bytes_per_second) / (is_high_ ? 2 : 1);
    bytes_at_high_rate_ = continues ? bytes_at_high_rate_ + bytes : 0;
    is_high_ = continues && bytes_at_high_rate_ >= high_.bytes;
    measured_at_ = now;
    written_ = written;
    return is_high_;
  }

 private:
  const HighLoad high_;
  Clock::time_point measured_at_;
  std::uint64_t written_ = 0;
  std::uint64_t bytes_at_high_rate_ = 0;
  bool is_high_ = false;
};

}  // namespace kv
