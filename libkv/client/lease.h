// A lease that is kept alive in the background.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>

#include "libkv/client/client.h"
#include "libkv/client/lease_renewer.h"
#include "libraft/base/boot_clock.h"
#include "tools/common/outcome.h"
#include "tools/kvctl/process/notifier.h"

namespace tools::kvctl {

/// Keeps a lease alive with an internal thread. Used by one thread.
///
/// The lease counts as lost when a server reports that it does not exist, or when it has not been renewed and
/// may expire after margin(). If the caller stops its work within margin() after the loss, it has stopped
/// before another client can acquire the lock or become the leader.
class Session {
 public:
  struct GrantedLease {
    std::int64_t lease = 0;
    std::chrono::seconds ttl{0};
    raft::BootClock::time_point requested_at;  ///< time before the request was sent
  };

  /// Grants a lease. All arguments must outlive the session.
  static Outcome<std::unique_ptr<Session>> open(Client& client, Notifier& notifier, std::chrono::seconds ttl);
  /// Keeps a lease alive that has already been granted.
  Session(Client& client, Notifier& notifier, GrantedLease granted);
  /// Stops renewing the lease. It remains until it expires, unless it was revoked.
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  [[nodiscard]] std::int64_t lease() const { return lease_; }
  /// How long before its possible expiry the lease counts as lost: a quarter of the TTL, and at most 5
  /// seconds.
  [[nodiscard]] std::chrono::milliseconds margin() const;
  /// Revokes the lease, which deletes all keys attached to it.
  Outcome<void> revoke();

  // Call these with the mutex of the Notifier held:

  [[nodiscard]] bool lost() const { return !loss_reason_.empty(); }
  [[nodiscard]] const std::string& loss_reason() const { return loss_reason_; }

 private:
  void keep_alive(raft::BootClock::time_point renewed);
  void stop();

  Client& client_;
  Notifier& notifier_;
  const std::int64_t lease_;
  const std::chrono::milliseconds ttl_;
  bool closing_ = false;
  std::string loss_reason_;
  std::thread keep_alive_thread_;  // last, because the thread uses the other members
};

/// Parses the value of --ttl: a number of seconds, as in etcdctl, or a duration such as 1m30s. It must be at
/// least one second. Fails with kExitUsage.
Outcome<std::chrono::seconds> read_ttl(const std::string& text);

}  // namespace tools::kvctl
