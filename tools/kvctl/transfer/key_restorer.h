// Gives keys the values that they had at an earlier revision.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/client.h"
#include "tools/common/keys/key_diff.h"
#include "tools/kvctl/settings.h"
#include "tools/kvctl/transfer/batch_splitter.h"

namespace tools::kvctl {

struct RestoreCounts {
  std::uint64_t created = 0;      ///< keys that had been deleted
  std::uint64_t changed = 0;      ///< keys that had another value
  std::uint64_t deleted = 0;      ///< keys that did not exist then
  std::uint64_t lost_lease = 0;   ///< keys whose leases do not exist any more, see LostLeases
  std::uint64_t other_lease = 0;  ///< changed keys that get or lose a lease, or get another one
  std::uint64_t conflicts =
      0;                       ///< keys that another client has changed meanwhile, and that were not restored
  std::string first_conflict;  ///< one of these keys

  [[nodiscard]] std::uint64_t total() const { return created + changed + deleted; }
};

/// What becomes of keys whose leases do not exist any more. By default, they are left out: a lock or a
/// registration that nobody renews must not stay for ever.
struct LostLeases {
  bool permanent = false;       ///< restore them without a lease
  std::chrono::seconds ttl{0};  ///< if not 0, restore them with a new lease

  [[nodiscard]] bool are_left_out() const { return !permanent && ttl.count() == 0; }
};

/// Writes keys in transactions of limited size. A key is only written if it has not changed since it was
/// read. Not thread-safe.
class KeyRestorer {
 public:
  /// `dry_run`: only counts what would be written.
  KeyRestorer(Client& client, bool dry_run, LostLeases lost = {})
      : client_(client), dry_run_(dry_run), lost_(lost) {}

  /// Returns whether add() will leave out a key because of its lease.
  Outcome<bool> leaves_out(const KeyState& past);

  /// Restores a key: `past` is what it was, and `current` what it is now; empty: it did not or does not
  /// exist.
  Outcome<void> add(const MaybeKey& past, const MaybeKey& current);
  /// Writes the keys that were added and are not written yet.
  Outcome<void> flush();
  [[nodiscard]] const RestoreCounts& counts() const { return counts_; }
  /// The header of the first transaction that has changed a key. Valid if there is one.
  [[nodiscard]] const etcdserverpb::ResponseHeader& first_write() const { return first_write_; }

 private:
  struct Change {
    KeyState past;
    bool existed = false;               // at that revision
    std::int64_t current_revision = 0;  // at which the key was last modified; 0: it does not exist
    std::int64_t current_lease = 0;
  };

  Outcome<void> write(std::span<const Change> changes);
  [[nodiscard]] etcdserverpb::TxnRequest transaction(std::span<const Change> changes) const;
  [[nodiscard]] bool has_lost_lease(const KeyState& past) const;
  Outcome<void> look_up_lease(std::int64_t lease);
  /// Finds out which leases of the keys still exist, and grants the new one if it is needed.
  Outcome<void> look_up_leases(std::span<const Change> changes);
  void count(const Change& change);

  Client& client_;
  const bool dry_run_;
  const LostLeases lost_;
  std::int64_t new_lease_ = 0;  // for LostLeases::ttl; 0: not granted yet
  BatchSplitter splitter_;
  std::vector<Change> pending_;
  std::size_t bytes_ = 0;                // of the keys and values in pending_
  std::map<std::int64_t, bool> leases_;  // whether they exist, as far as this is known
  RestoreCounts counts_;
  etcdserverpb::ResponseHeader first_write_;
};

}  // namespace tools::kvctl
