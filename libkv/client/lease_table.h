// Decides when each lease of a client is renewed, and when it counts as lost. It has no thread, clock or
// connection; lease_hub.h provides those.
//
// A third of its TTL after its last renewal was sent, a lease becomes due, and draws a ticket. Every open
// stream sends the due leases in the order of their tickets, and the first response counts. So a stream that
// is opened at another member simply begins with the lowest ticket, and the invariant is that each stream has
// either sent a due lease without an answer, or has yet to come to it.
//
// A server refuses a renewal by ending the whole stream, after it has answered all earlier ones. So the error
// belongs to the oldest open request. A new stream begins with one request, and may have one more open for
// each answer. Otherwise, many refused leases would cause all others to be sent again for each of them.
//
// For example, a lease of 12 s is granted at second 0, and is due at second 4. If the renewal that is sent
// then is answered at second 6, the lease is valid until second 16. Without an answer, it is lost at
// second 9.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "libkv/client/error.h"
#include "libkv/export.h"
#include "libraft/base/boot_clock.h"

namespace kv::client {

/// A lease also expires while this system is suspended.
using BootTime = raft::BootClock::time_point;

/// The state of one lease. While it is in a table, only the table changes it.
struct KeptLease {
  static constexpr std::chrono::milliseconds kMarginMax{5000};

  [[nodiscard]] std::chrono::milliseconds margin() const { return std::min(ttl / 4, kMarginMax); }
  [[nodiscard]] BootTime lost_at() const { return valid_until - margin(); }

  std::int64_t id = 0;
  std::chrono::milliseconds ttl{0};
  BootTime valid_until;
  bool tolerates_outages = false;
  std::stop_source lost;
  std::string loss_reason;

  bool is_in_table = false;
  BootTime renew_at;
  std::uint64_t ticket = 0;            ///< 0: it is not due
  std::optional<Error> error;          ///< why it has not been renewed since it became due
  std::chrono::milliseconds pause{0};  ///< after its last refusal
};

/// The requests of one stream of renewals.
struct Renewals {
  struct Request {
    std::uint64_t ticket = 0;
    std::int64_t lease = 0;
    BootTime sent;
  };

  std::deque<Request> open;
  std::uint64_t last_ticket = 0;
  std::size_t open_max = 1;
};

/// Not thread-safe.
class KV_EXPORT LeaseTable {
 public:
  /// The pause after a refusal. It doubles with each one, because servers limit failed logins.
  static constexpr std::chrono::milliseconds kRefusalPause{200};
  static constexpr std::size_t kOpenRequestsMax = 1024;

  /// `lease` must stay in place until it is removed or lost.
  void add(KeptLease& lease, BootTime renew_at);
  void remove(KeptLease& lease);
  void set_tolerance(KeptLease& lease, bool tolerates_outages);

  /// Makes the leases due whose time has come.
  void advance(BootTime now);
  /// Returns the IDs that `stream` has to send now.
  std::vector<std::int64_t> next_requests(Renewals& stream, BootTime now);
  /// Handles a response. Returns the lease that has waited for it, or null.
  KeptLease* answer(Renewals& stream, std::int64_t id, bool exists);
  /// The stream has ended, because the server refuses a lease. Returns that lease, or null.
  KeptLease* refuse(const Renewals& stream, const Error& error, BootTime now);
  /// Says why the due leases have not been renewed yet.
  void fail_due(const Error& error);

  /// Removes the lease, and queues it for take_loss(). Does nothing if it is lost already.
  void lose(KeptLease& lease, std::string reason);
  void lose_overdue(BootTime now);
  [[nodiscard]] std::size_t loss_count() const { return losses_.size(); }
  /// Returns KeptLease::lost of the oldest loss that has not been reported.
  std::stop_source take_loss();

  [[nodiscard]] bool empty() const { return ttls_.empty(); }
  [[nodiscard]] bool has_due() const { return !due_.empty(); }
  [[nodiscard]] BootTime next_renewal() const { return first_of(by_renewal_); }
  [[nodiscard]] BootTime next_loss() const { return first_of(by_loss_); }
  /// How long a renewal may take: a third of the shortest TTL, and of the longest.
  [[nodiscard]] std::chrono::milliseconds patience() const;
  [[nodiscard]] std::chrono::milliseconds longest_patience() const;

 private:
  using Schedule = std::set<std::pair<BootTime, KeptLease*>>;

  static BootTime first_of(const Schedule& schedule) {
    return schedule.empty() ? BootTime::max() : schedule.begin()->first;
  }
  /// A lease is only changed between these two.
  void unlist(KeptLease& lease);
  void list(KeptLease& lease);
  [[nodiscard]] KeptLease* find_due(std::uint64_t ticket) const;

  Schedule by_renewal_;                      // those that are not due
  std::map<std::uint64_t, KeptLease*> due_;  // by ticket
  Schedule by_loss_;                         // those that may not become overdue
  std::multiset<std::chrono::milliseconds> ttls_;
  std::deque<std::stop_source> losses_;
  std::uint64_t last_ticket_ = 0;
};

}  // namespace kv::client
