// Remembers verified passwords for a short time, so that a script that logs in for each command does not cost
// a bcrypt each time.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/base/boot_clock.h"

namespace kv {

/// Keeps one HMAC for each user, under a random key that never leaves the memory. It covers the user's stored
/// hash as well as the password, so it cannot match after the password was set again. Thread-safe.
class PasswordCache {
 public:
  using Clock = raft::BootClock;

  /// Counted from the verification. Using an entry does not extend it.
  static constexpr std::chrono::minutes kLifetime{5};
  static constexpr std::size_t kUsersMax = 4096;

  struct Login {
    std::string_view user;
    std::string_view password;
    std::string_view stored_hash;
  };

  /// If the system provides no random bytes, the cache stays empty.
  PasswordCache();

  [[nodiscard]] bool contains(const Login& login, Clock::time_point now) const;
  /// Records that the password matches the hash. A full cache drops its oldest entry.
  void add(const Login& login, Clock::time_point now);
  void drop_user(const std::string& user);
  void clear();
  /// Removes expired entries.
  void expire(Clock::time_point now);
  [[nodiscard]] std::size_t size() const;

 private:
  using Bytes = std::array<unsigned char, 32>;

  /// Overwrites itself, because guesses can be checked against it much faster than against bcrypt.
  struct Entry {
    Entry() = default;
    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;
    ~Entry();

    Bytes mac{};
    Clock::time_point until;
  };

  [[nodiscard]] std::optional<Bytes> mac_of(const Login& login) const;

  std::optional<Bytes> key_;  // constant after the constructor
  mutable std::mutex mutex_;  // guards entries_
  std::map<std::string, Entry, std::less<>> entries_;
};

}  // namespace kv
