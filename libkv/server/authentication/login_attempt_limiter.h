// Limits how fast passwords can be guessed.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

#include "libkv/export.h"
#include "libkv/machine/auth_command.h"

namespace kv {

struct LoginAttemptOptions {
  double burst = 10;          ///< failures for one user from one address before further attempts are rejected
  double address_burst = 50;  ///< the same for all users from one address
  /// Failures for one user from all addresses, after which addresses with failures must wait until these are
  /// forgotten.
  double user_burst = 50;
  double per_second = 0.5;  ///< the rate at which failures are forgotten
  std::size_t entries_max = 4096;
};

/// Counts failures, and forgets them at a constant rate. The number of entries is limited: those with the
/// fewest failures are removed first.
class KV_EXPORT FailureCounts {
 public:
  using Clock = std::chrono::steady_clock;

  FailureCounts(double per_second, std::size_t entries_max)
      : per_second_(per_second), entries_max_(entries_max) {}

  [[nodiscard]] double count(std::string_view key, Clock::time_point now) const;
  void add(std::string_view key, Clock::time_point now);

 private:
  struct Failures {
    double count = 0;
    Clock::time_point at;
  };

  [[nodiscard]] double remaining(const Failures& failures, Clock::time_point now) const;
  void make_room(Clock::time_point now);

  const double per_second_;
  const std::size_t entries_max_;
  /// By digest, because keys may be long, and nobody must be able to choose a user name that is counted as
  /// another one.
  std::map<TokenDigest, Failures> entries_;
};

/// Counts failed attempts by user name, whether or not the user exists, and by the client's address. Failures
/// from one address never keep a user from logging in from another one. Thread-safe.
class KV_EXPORT LoginAttemptLimiter {
 public:
  using Clock = FailureCounts::Clock;

  explicit LoginAttemptLimiter(const LoginAttemptOptions& options = {});

  /// Whether another attempt for this user is allowed. `source` is a raft::source_of().
  [[nodiscard]] bool may_try(std::string_view user, std::string_view source, Clock::time_point now) const;
  void failed(std::string_view user, std::string_view source, Clock::time_point now);
  /// `login` identifies a source, a user, its stored password and the password that was given. One that has
  /// failed tells its client nothing new when it is repeated, so it is remembered for some minutes, and need
  /// not be counted again. Otherwise, a program with an outdated password would lock out its neighbours.
  void remember(std::string_view login, Clock::time_point now);
  [[nodiscard]] bool has_failed(std::string_view login, Clock::time_point now) const;
  /// The number of recent failures from an address.
  [[nodiscard]] double failures_from(std::string_view source, Clock::time_point now) const;

 private:
  const LoginAttemptOptions options_;
  mutable std::mutex mutex_;  // guards the following members
  FailureCounts by_user_;
  FailureCounts by_source_;
  FailureCounts by_both_;
  FailureCounts by_login_;
};

}  // namespace kv
