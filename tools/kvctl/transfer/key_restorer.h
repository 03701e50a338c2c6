// Gives keys the values that they have elsewhere: at an earlier revision, in a backup, or in files.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/client.h"
#include "tools/common/keys/key_diff.h"
#include "tools/kvctl/leases/lease_calls.h"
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

/// How many keys a range has at a revision.
struct RangeState {
  KeyRange range;
  std::int64_t revision = 0;
  std::int64_t keys = 0;
};

/// Returns the latest state.
Outcome<RangeState> read_range_state(Client& client, const KeyRange& range);

/// Writes keys in transactions of limited size, or all in one. A key is only written if it has not changed
/// since it was read. Not thread-safe.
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

  /// Like add(), but writes nothing yet. Fails with kExitLimit if more than `bytes_max` would be waiting.
  Outcome<void> stage(const MaybeKey& past, const MaybeKey& current, std::size_t bytes_max);
  /// Writes the staged keys, which have no leases, in one revision. Fails with kExitConflict if a key in the
  /// range was changed or added after `read`. Returns the new revision, and how many keys the range had just
  /// before: fewer than in `read` if some were deleted meanwhile. Returns `read` if it writes nothing.
  Outcome<RangeState> flush_atomically(const RangeState& read);

  [[nodiscard]] const RestoreCounts& counts() const { return counts_; }

 private:
  struct Change {
    KeyState past;
    bool existed = false;               // at that revision
    std::int64_t current_revision = 0;  // at which the key was last modified; 0: it does not exist
    std::int64_t current_lease = 0;

    [[nodiscard]] etcdserverpb::RequestOp operation(std::int64_t lease) const;
  };

  static void nest(std::span<const Change> changes, etcdserverpb::TxnRequest& txn);
  Outcome<void> write(std::span<const Change> changes);
  [[nodiscard]] etcdserverpb::TxnRequest transaction(std::span<const Change> changes) const;
  [[nodiscard]] bool has_lost_lease(const KeyState& past) const;
  Outcome<void> look_up(std::set<std::int64_t> leases);
  /// Finds out which leases of the keys still exist, and grants the new one if it is needed.
  Outcome<void> look_up_leases(std::span<const Change> changes);
  void count(const Change& change);

  Client& client_;
  LeaseCalls lease_calls_{client_};
  const bool dry_run_;
  const LostLeases lost_;
  std::int64_t new_lease_ = 0;  // for LostLeases::ttl; 0: not granted yet
  BatchSplitter splitter_;
  std::vector<Change> pending_;
  std::size_t bytes_ = 0;                // of the keys and values in pending_
  std::map<std::int64_t, bool> leases_;  // whether they exist, as far as this is known
  RestoreCounts counts_;
};

}  // namespace tools::kvctl
