// Locks and elections. They have the same keys as in etcd's client library, so all clients take part in the
// same ones. An election is a lock with a value, and its holder is the leader.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "libkv/client/lease.h"

namespace kv::client {

class HeldKey;

struct LockOptions {
  std::string name;
  std::string value = {};        ///< what observers see while the lock is held
  std::chrono::seconds ttl{10};  ///< the lock is released this long after its holder has died
  /// How many clients can hold the lock at the same time; more than 1 makes it a semaphore. Clients that
  /// disagree about the number never hold it together.
  std::int64_t slots = 1;
  /// Optional. acquire() calls it with the oldest key in the queue each time before it waits.
  std::function<void(const mvccpb::KeyValue& holder)> on_wait = {};
  /// Keeps the place in the queue while the cluster is unavailable, instead of failing with kLost when the
  /// lease cannot be renewed. The holder of the lock always gives up.
  bool waits_through_outages = false;
};

/// A place in the queue of a lock: a key below NAME/ with a lease. The oldest key holds the lock,
/// or the oldest LockOptions::slots.
/// Used by one thread. After a release or a loss, the lock is acquired with a new object.
class KV_EXPORT Lock {
 public:
  /// The lock has a lease of its own, which ends with it.
  Lock(Client& client, LockOptions options);
  /// The lock uses `lease`, which saves a write in each turn. The lease must be granted before acquire(), and
  /// outlive the lock. Any number of locks can share it, on any threads; those of the same name wait for each
  /// other as usual. If one of them is lost, or cannot be released, the lease is abandoned, so all of them
  /// are lost. LockOptions::ttl has no effect, and waits_through_outages is refused, as it would endanger the
  /// others.
  Lock(Client& client, Lease& lease, LockOptions options);
  /// Calls release(), and ignores its result. During an outage, it only tries until the lease may have
  /// expired.
  ~Lock();

  /// Waits until the lock is held, and returns the result of reading its key. Fails with kConflict if another
  /// client holds it at the deadline, with kLost, and like Client::call. The deadline limits only the wait
  /// for other clients, so one in the past means to try once. After an error, the place in the queue is kept:
  /// call this again, or release().
  Result<etcdserverpb::RangeResponse> acquire(const Until& until = {});
  /// Changes the value without giving up the lock. Fails with kLost if it is not held.
  Result<void> proclaim(std::string value, const Until& until = {});
  /// Releases the lock, or leaves the queue. The request is retried like a read. If the deadline is in the
  /// past, it still gets the time of Lease::margin(). If it fails, the lease is abandoned, and its expiry
  /// releases the lock. Further calls do nothing.
  Result<void> release(const Until& until = {});

  /// Like Lease::on_lost(), but each lock has a handler of its own, which release() and the destructor
  /// remove.
  Result<void> on_lost(std::function<void()> handler, const Executor& executor = {});
  /// If the key of the lock is deleted, the lease counts as lost too, so lease().lost() reports every loss of
  /// the lock. If the lock has a lease of its own, release() revokes it, which also requests that stop.
  [[nodiscard]] Lease& lease() { return lease_; }
  /// The key is NAME/LEASE, with the ID in hexadecimal. With a shared lease, -NUMBER is appended to it. The
  /// key of a semaphore ends with -of-SLOTS.
  [[nodiscard]] const std::string& key() const { return key_; }
  /// The create revision of key(), which is greater for every later holder. A transaction that compares it
  /// is applied only while the lock is held.
  [[nodiscard]] std::int64_t fencing_token() const { return revision_; }

 private:
  Result<void> release_by(const Until& limit);
  /// Returns the result of reading the key if it holds the lock at once.
  Result<std::optional<etcdserverpb::RangeResponse>> join_queue(const Until& until);
  Result<etcdserverpb::RangeResponse> wait_for_turn(const Until& until);
  /// Waits until the lease is certain to last, and reads the key.
  Result<etcdserverpb::RangeResponse> take_turn(const Until& until);

  Client& client_;
  const LockOptions options_;
  std::optional<Lease> own_lease_;
  Lease& lease_;
  std::string key_;
  std::int64_t revision_ = 0;
  bool is_in_doubt_ = false;  // a request that writes the key may still be on its way
  bool is_released_ = false;
  std::shared_ptr<LossHandler> loss_handler_;
  std::shared_ptr<HeldKey> held_;  // once the lock was acquired
};

/// Reads the key and value of the current holder of a lock. The response has no key if there is none.
KV_EXPORT Result<etcdserverpb::RangeResponse> read_holder(Client& client, const std::string& name,
                                                          const Until& until = {});

/// Returns whether to go on.
using LeaderHandler = std::function<bool(const etcdserverpb::ResponseHeader&, const mvccpb::KeyValue&)>;

/// Calls `handler` on this thread for the current leader, for later ones, and for each value that they
/// proclaim, until it returns false or `until` is over. Once the cluster has responded, it outlasts outages.
/// For `notices`, see WatchOptions.
KV_EXPORT Result<void> observe_leaders(Client& client, const std::string& name, const LeaderHandler& handler,
                                       const Until& until = {}, std::ostream* notices = nullptr);

}  // namespace kv::client
