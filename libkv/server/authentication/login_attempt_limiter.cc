#include "libkv/server/authentication/login_attempt_limiter.h"

#include <algorithm>

#include "libkv/server/authentication/token_table.h"

namespace kv {
namespace {

constexpr double kLoginRememberedSeconds = 300;

/// A source contains no zero byte, so the key belongs to one pair only.
std::string key_of_both(std::string_view user, std::string_view source) {
  return std::string(source) + '\0' + std::string(user);
}

}  // namespace

double FailureCounts::remaining(const Failures& failures, Clock::time_point now) const {
  const std::chrono::duration<double> passed = now - failures.at;
  return std::max(0.0, failures.count - passed.count() * per_second_);
}

double FailureCounts::count(std::string_view key, Clock::time_point now) const {
  const auto found = entries_.find(digest_of_secret(key));
  return found == entries_.end() ? 0 : remaining(found->second, now);
}

void FailureCounts::add(std::string_view key, Clock::time_point now) {
  const TokenDigest digest = digest_of_secret(key);
  if (!entries_.contains(digest)) make_room(now);
  Failures& failures = entries_[digest];
  failures = {.count = remaining(failures, now) + 1, .at = now};
}

void FailureCounts::make_room(Clock::time_point now) {
  if (entries_.size() < entries_max_) return;
  std::erase_if(entries_, [&](const auto& item) { return remaining(item.second, now) == 0; });
  if (entries_.size() < entries_max_) return;
  entries_.erase(
      std::ranges::min_element(entries_, {}, [&](const auto& item) { return remaining(item.second, now); }));
}

LoginAttemptLimiter::LoginAttemptLimiter(const LoginAttemptOptions& options)
    : options_(options),
      by_user_(options.per_second, options.entries_max),
      by_source_(options.per_second, options.entries_max),
      by_both_(options.per_second, options.entries_max),
      by_login_(1 / kLoginRememberedSeconds, options.entries_max) {}

bool LoginAttemptLimiter::may_try(std::string_view user, std::string_view source,
                                  Clock::time_point now) const {
  const std::lock_guard lock(mutex_);
  const double from_source = by_source_.count(source, now);
  if (from_source == 0) return true;
  return from_source <= options_.address_burst - 1 &&
         by_both_.count(key_of_both(user, source), now) <= options_.burst - 1 &&
         by_user_.count(user, now) <= options_.user_burst - 1;
}

void LoginAttemptLimiter::failed(std::string_view user, std::string_view source, Clock::time_point now) {
  const std::lock_guard lock(mutex_);
  by_user_.add(user, now);
  by_source_.add(source, now);
  by_both_.add(key_of_both(user, source), now);
}

void LoginAttemptLimiter::remember(std::string_view login, Clock::time_point now) {
  const std::lock_guard lock(mutex_);
  by_login_.add(login, now);
}

bool LoginAttemptLimiter::has_failed(std::string_view login, Clock::time_point now) const {
  const std::lock_guard lock(mutex_);
  return by_login_.count(login, now) > 0;
}

double LoginAttemptLimiter::failures_from(std::string_view source, Clock::time_point now) const {
  const std::lock_guard lock(mutex_);
  return by_source_.count(source, now);
}

}  // namespace kv
