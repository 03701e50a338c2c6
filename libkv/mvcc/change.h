// A change of a key, in the form that watches need it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "libkv/mvcc/key_value.h"
#include "libkv/mvcc/revision.h"

namespace kv {

struct Change {
  Revision revision;
  KeyValue kv;  ///< a deletion has only key and mod_revision
  bool deleted = false;
  /// The key before the change; not set if the key was created, or if previous values were not requested.
  std::optional<KeyValue> previous;

  bool operator==(const Change&) const = default;

  /// Returns whether this is a put of a key that did not exist before. The key may have existed at the
  /// previous revision, because one request can delete a key and put it again.
  [[nodiscard]] bool is_create() const { return !deleted && kv.create_revision == kv.mod_revision; }

  /// Approximate memory usage in bytes.
  [[nodiscard]] std::size_t bytes() const {
    const std::size_t before = previous ? previous->key.size() + previous->value.size() : 0;
    return sizeof(Change) + kv.key.size() + kv.value.size() + before;
  }
};

/// Which changes a store collects while it applies a batch.
enum class Collect : std::uint8_t { kNothing, kChanges, kWithPrevious };

/// The changes of a batch, in ascending order of revision.
struct CollectedChanges {
  Collect how = Collect::kNothing;  ///< kNothing: not collected, although there may have been changes
  std::vector<Change> changes;
};

/// Maximum size of the changes that are collected for one batch, in bytes. If a batch exceeds it, none of its
/// changes are collected, and watchers read them from disk.
inline constexpr std::size_t kCollectBytesMax = 64U << 20U;

/// A request for the changes of a range of revisions.
struct ChangesOp {
  std::int64_t from = 0;  ///< first revision
  std::int64_t to = 0;    ///< last revision, inclusive; at most the newest revision of the store
  bool previous = false;
  std::size_t revisions_max = 1000;
  /// No further revision is read once the result has this size.
  std::size_t bytes_max = 1U << 20U;
  /// A revision that exceeds this size is split. A result has either whole revisions, or a part of `from`.
  std::size_t part_bytes_max = SIZE_MAX;
  std::uint32_t from_sub = 0;  ///< if not 0, `from` is continued at this change; then `to` must be `from`
};

struct ChangesResult {
  std::vector<Change> changes;  ///< in ascending order of revision
  std::int64_t next = 0;        ///< first revision that was not read, or only in part
  std::uint32_t next_sub = 0;   ///< if not 0, the first change of `next` that was not read
};

}  // namespace kv
