// Checks that no lease expires early. Its full time to live must have passed since the client sent the last
// request that granted or renewed it, measured by a clock that is exact.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "tests/sim/check/verdict.h"
#include "tests/sim/cluster/event_queue.h"

namespace sim {

class LeaseChecks {
 public:
  explicit LeaseChecks(Verdict& verdict) : verdict_(verdict) {}

  /// A client was told that its lease has a time to live of `ttl` seconds. It had sent the request at
  /// `requested_at`.
  void record_renewal(std::int64_t lease, Micros requested_at, std::int64_t ttl) {
    Micros& until = alive_until_[lease];
    until = std::max(until, requested_at + static_cast<Micros>(ttl) * kSecond);
    if (const auto expired_at = expired_at_.find(lease); expired_at != expired_at_.end())
      check_not_early(lease, expired_at->second);
  }

  /// The revocation or the expiry of the lease was applied for the first time.
  void record_end(std::int64_t lease, bool expired, Micros now) {
    ended_.insert(lease);
    if (!expired) return;
    expired_at_.emplace(lease, now);
    check_not_early(lease, now);
  }

  /// A client was told that its lease, which was granted before, does not exist.
  void check_has_ended(std::int64_t lease) {
    if (ended_.contains(lease)) return;
    verdict_.fail("a client was told that lease " + std::to_string(lease) + " has ended, but it has not");
  }

  void clear() {
    alive_until_.clear();
    expired_at_.clear();
    ended_.clear();
  }

 private:
  void check_not_early(std::int64_t lease, Micros expired_at) {
    const auto until = alive_until_.find(lease);
    if (until == alive_until_.end() || expired_at >= until->second) return;
    verdict_.fail("lease " + std::to_string(lease) + " expired " +
                  std::to_string(until->second - expired_at) + " us early");
  }

  Verdict& verdict_;
  std::map<std::int64_t, Micros> alive_until_;
  std::map<std::int64_t, Micros> expired_at_;
  std::set<std::int64_t> ended_;
};

}  // namespace sim
