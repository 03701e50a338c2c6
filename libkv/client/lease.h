// A lease that is kept alive in the background.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "libkv/client/client.h"
#include "libkv/client/executor.h"
#include "libraft/base/boot_clock.h"

namespace kv::client {

class LossHandler;
struct KeptLease;

/// Keeps a lease alive. All leases of a client are renewed on one stream, which carries no calls and no
/// events. One thread calls grant(), on_lost() and revoke(); the other methods are thread-safe.
///
/// The lease counts as lost when a server reports that it does not exist, or when it has not been renewed and
/// may expire after margin(). If the caller stops its work within margin() after the loss, it has stopped
/// before another client can acquire the lock or become the leader.
class KV_EXPORT Lease {
 public:
  /// What id() returns before grant(). It is not 0, which would mean that a key is permanent.
  static constexpr std::int64_t kNotGranted = std::numeric_limits<std::int64_t>::min();

  explicit Lease(Client& client);
  /// Calls revoke(), and ignores its result. During an outage, it only tries until valid_until().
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

  /// For Client::put_with_lease() and put_op(). Before grant(), a write with this ID fails.
  [[nodiscard]] std::int64_t id() const { return id_; }
  /// Whether grant() has succeeded, even if the lease was lost since.
  [[nodiscard]] bool is_granted() const { return id_ != kNotGranted; }
  /// How long before its possible expiry the lease counts as lost: a quarter of the TTL, and at most 5
  /// seconds.
  [[nodiscard]] std::chrono::milliseconds margin() const;
  /// The lease does not expire before this time, which advances with each renewal.
  [[nodiscard]] raft::BootClock::time_point valid_until() const;
  /// A stop is requested when the lease is lost or revoked. Pass it to the work that depends on the lease.
  /// Its callbacks may run on an internal thread, and must not revoke or destroy the lease.
  [[nodiscard]] std::stop_token lost() const;
  /// Calls `handler` once when the lease is lost, or now if it is lost already. It replaces an earlier
  /// handler. Without an executor, it runs on a thread of the client, possibly at the same time as other
  /// handlers, so that those cannot delay it. It may destroy the lease, but not the client.
  ///
  /// revoke() and the destructor remove the handler. If it is running on another thread, they wait for it, so
  /// do not call them while you hold a mutex that it locks. If the handlers of several leases share state,
  /// run them on one strand.
  Result<void> on_lost(std::function<void()> handler, const Executor& executor = {});
  /// Empty until the lease is lost.
  [[nodiscard]] std::string loss_reason() const;

 private:
  friend class Lock;

  /// Returns valid_until() as a deadline.
  [[nodiscard]] SteadyTime expiry() const;

  Client& client_;
  const std::shared_ptr<Background> background_;
  const std::shared_ptr<KeptLease> state_;  // shared with the locks that are held
  std::atomic<std::int64_t> id_ = kNotGranted;
  std::atomic<std::uint64_t> locks_ = 0;  // numbers the keys of the locks that share this lease
  bool is_revoked_ = false;
  std::shared_ptr<LossHandler> loss_handler_;
};

}  // namespace kv::client
