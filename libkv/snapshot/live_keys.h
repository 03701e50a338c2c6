// Collects the keys that exist at one revision from the rows of a snapshot.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/export.h"
#include "libraft/base/result.h"

namespace kv {

/// The version of a key at that revision.
struct LiveKey {
  std::int64_t create = 0;
  std::int64_t modified = 0;
  std::int64_t version = 0;
  std::int64_t lease = 0;
  std::int64_t ttl = 0;  ///< of the lease, in seconds, as granted; 0 if the snapshot does not have the lease
  std::uint64_t value_bytes = 0;
  std::string value;                                     ///< see LiveKeyValues
  std::optional<std::uint64_t> position = std::nullopt;  ///< instead of `value`, if that was set aside
};

using LiveKeyMap = std::map<std::string, LiveKey, std::less<>>;

enum class LiveKeyValues {
  kDiscard,
  kKeep,
  kDigest,  ///< values of more than 32 bytes are replaced by their SHA-256 digest, to compare them
};

struct LiveKeyOptions {
  std::string prefix;  ///< only keys that start with it
  bool exact = false;  ///< only the key `prefix` itself
  std::int64_t revision = std::numeric_limits<std::int64_t>::max();
  LiveKeyValues values = LiveKeyValues::kKeep;
  /// Keeps deleted keys too, and no values. `version` is then the number of a key's records, and
  /// `value_bytes` their size without one copy of the key.
  bool sums_history = false;
};

/// The rows of a snapshot are in the order of revisions, so all keys are held in memory. Their values are
/// held only up to kHeldBytesMax. Thread: one.
class KV_EXPORT LiveKeys {
 public:
  static constexpr std::size_t kHeldBytesMax = 16U << 20U;
  /// Stores a value elsewhere, and returns its position there.
  using SetAside = std::function<std::uint64_t(std::string_view value)>;

  LiveKeys(LiveKeyOptions options, SetAside set_aside)
      : options_(std::move(options)), set_aside_(std::move(set_aside)) {}

  /// Takes the next row of a snapshot, of any table.
  [[nodiscard]] raft::Result<void> add_row(std::string_view key, std::string_view value);
  /// Returns the keys in ascending order, after the last row.
  [[nodiscard]] LiveKeyMap take();

 private:
  const LiveKeyOptions options_;
  const SetAside set_aside_;
  LiveKeyMap keys_;
  std::size_t held_bytes_ = 0;                 // of the values in keys_
  std::map<std::int64_t, std::int64_t> ttls_;  // by lease
};

}  // namespace kv
