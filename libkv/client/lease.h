// A lease that is kept alive in the background.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>

#include "libkv/client/client.h"
#include "libraft/base/boot_clock.h"

namespace kv::client {

/// Keeps a lease alive with an internal thread. One thread calls grant() and revoke(); the other methods are
/// thread-safe.
///
/// The lease counts as lost when a server reports that it does not exist, or when it has not been renewed and
/// may expire after margin(). If the caller stops its work within margin() after the loss, it has stopped
/// before another client can acquire the lock or become the leader.
class KV_EXPORT Lease {
 public:
  explicit Lease(Client& client) : client_(client) {}
  /// Calls revoke(), and ignores its result.
  ~Lease();

  /// Creates the lease, unless this object has done so before. The server may choose a longer time to live.
  Result<void> grant(std::chrono::seconds ttl, const Until& until = {});
  /// Revokes the lease, which deletes all keys attached to it. If that fails, it expires by itself. Further
  /// calls do nothing.
  Result<void> revoke(const Until& until = {});
  /// Stops renewing the lease, which counts as lost from now on.
  void abandon(std::string reason);
  /// From now on, the lease does not count as lost while the cluster is unavailable, so it may expire
  /// unnoticed. For a lease that guards nothing exclusive.
  void tolerate_outages();
  /// Undoes tolerate_outages(), unless renewals are failing at the moment. Returns whether it did.
  [[nodiscard]] bool require_renewals();

  /// For Client::put_with_lease() and put_op(), after grant().
  [[nodiscard]] std::int64_t id() const { return id_; }
  /// How long before its possible expiry the lease counts as lost: a quarter of the TTL, and at most 5
  /// seconds.
  [[nodiscard]] std::chrono::milliseconds margin() const;
  /// The lease does not expire before this time, which advances with each renewal.
  [[nodiscard]] raft::BootClock::time_point valid_until() const { return valid_until_; }
  /// A stop is requested when the lease is lost or revoked. Pass it to the work that depends on the lease.
  /// Its callbacks may run on an internal thread, and must not revoke or destroy the lease.
  [[nodiscard]] std::stop_token lost() const { return lost_.get_token(); }
  /// Empty until the lease is lost.
  [[nodiscard]] std::string loss_reason() const;

 private:
  friend class Lock;

  void keep_alive(raft::BootClock::time_point renewed);

  Client& client_;
  std::int64_t id_ = 0;
  std::chrono::milliseconds ttl_{0};
  std::atomic<raft::BootClock::time_point> valid_until_;
  std::atomic<std::uint64_t> locks_ = 0;  // numbers the keys of the locks that share this lease
  std::stop_source lost_;
  mutable std::mutex mutex_;  // guards the next two members
  bool tolerates_outages_ = false;
  std::string loss_reason_;
  std::jthread keep_alive_thread_;
};

}  // namespace kv::client
