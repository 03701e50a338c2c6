// The granted leases and the keys that are attached to them. There is no clock here: the leader decides when
// a lease expires (libkv/server), and the members are told through the log.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/export.h"

namespace kv {

/// A lease without its keys.
struct LeaseInfo {
  std::int64_t id = 0;
  std::int64_t ttl = 0;  ///< in seconds, as granted
  /// The remaining seconds at the leader's last checkpoint; 0: the full TTL.
  std::int64_t remaining = 0;

  bool operator==(const LeaseInfo&) const = default;
};

/// The same on every member that has applied the same entries. Thread: one at a time.
class KV_EXPORT LeaseTable {
 public:
  [[nodiscard]] bool exists(std::int64_t id) const { return leases_.contains(id); }
  /// Whether a key can be attached to this lease. Always true for 0, which means no lease (ETCD_API.md#put).
  [[nodiscard]] bool can_attach(std::int64_t id) const { return id == 0 || exists(id); }
  [[nodiscard]] std::optional<LeaseInfo> find(std::int64_t id) const;
  /// Sorted by id.
  [[nodiscard]] std::vector<LeaseInfo> list() const;
  /// Returns the keys in ascending order; none if the lease does not exist.
  [[nodiscard]] std::vector<std::string> keys_of(std::int64_t id) const;
  /// Returns whether `holds(key)` is true for all keys of the lease. Does not copy them, because a lease may
  /// have a hundred thousand keys.
  template <class Predicate>
  [[nodiscard]] bool all_keys(std::int64_t id, const Predicate& holds) const {
    const auto found = leases_.find(id);
    return found == leases_.end() || std::ranges::all_of(found->second.keys, holds);
  }
  /// Returns the first key of the lease that is not less than `from`; null if there is none.
  [[nodiscard]] const std::string* first_key_from(std::int64_t id, std::string_view from) const;
  [[nodiscard]] std::size_t size() const { return leases_.size(); }
  /// The number of keys of all leases, and their total size.
  [[nodiscard]] std::uint64_t key_count() const { return key_count_; }
  [[nodiscard]] std::uint64_t key_bytes() const { return key_bytes_; }

  /// Returns false if a lease with this id exists.
  [[nodiscard]] bool add(const LeaseInfo& lease);
  /// Returns false if the lease does not exist. Does not delete the attached keys from the store.
  bool remove(std::int64_t id);
  /// Stores the remaining time from a checkpoint of the leader; 0 means the full TTL. Returns false if the
  /// lease does not exist.
  [[nodiscard]] bool set_remaining(std::int64_t id, std::int64_t seconds);

  /// Attaches `key` to the lease. Does nothing if the lease does not exist.
  void attach(std::int64_t id, std::string_view key);
  void detach(std::int64_t id, std::string_view key);

 private:
  struct Lease {
    std::int64_t ttl = 0;
    std::int64_t remaining = 0;
    std::set<std::string, std::less<>> keys;
  };

  std::map<std::int64_t, Lease> leases_;
  std::uint64_t key_count_ = 0;
  std::uint64_t key_bytes_ = 0;
};

}  // namespace kv
