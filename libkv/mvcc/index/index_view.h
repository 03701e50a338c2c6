// Reads one version of the key index: finds and counts keys, and iterates over them in order.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "libkv/mvcc/index/index_node.h"
#include "libkv/mvcc/key_range.h"

namespace kv {

/// A position in the index, in key order. It refers to nodes of the index, so it is valid while the epoch is
/// held or, for the writer, until the next change.
class IndexCursor {
 public:
  [[nodiscard]] bool valid() const { return depth_ != 0; }
  /// These three require valid().
  [[nodiscard]] std::string_view key() const { return leaf().keys[top().at]; }
  [[nodiscard]] const Entry& entry() const { return leaf().entries[top().at]; }
  /// With a `revision`, skips the subtrees in which no key exists at it. May still stop at deleted keys.
  void next(std::optional<std::int64_t> revision = std::nullopt);

 private:
  friend class IndexView;
  /// Maximum depth of the tree. The number of keys that fit into memory needs far fewer levels.
  static constexpr std::size_t kDepthMax = 24;

  struct Step {
    const Node* node;
    std::size_t at;
  };

  void push(const Node* node, std::size_t at);
  /// Leaves the nodes that have no more entries, and descends to the next entry. Does not enter a subtree if
  /// `skips` returns true for its Totals.
  template <class Skips>
  void advance_to_entry(const Skips& skips);
  [[nodiscard]] const Step& top() const { return path_[depth_ - 1]; }
  [[nodiscard]] const Leaf& leaf() const { return as_leaf(*top().node); }

  std::array<Step, kDepthMax> path_;
  std::size_t depth_ = 0;
};

/// A read-only view of one root. It is only a pointer and cheap to copy. Thread: any, if the root has been
/// published.
class IndexView {
 public:
  explicit IndexView(const Node* root) : root_(root) {}

  /// Returns the entry of `key`, which may be a tombstone; null if there is none.
  [[nodiscard]] const Entry* find(std::string_view key) const;
  /// Returns the version_at() a revision of `key`, which may be a tombstone; nothing if there is none.
  [[nodiscard]] std::optional<OldVersion> find_at(std::string_view key, std::int64_t revision) const;
  /// Returns the first entry at or after `key`, including tombstones.
  [[nodiscard]] IndexCursor seek(std::string_view key) const;
  /// Returns the first entry at or after `key` that is a tombstone or has older versions. Skips subtrees
  /// without such entries.
  [[nodiscard]] IndexCursor seek_compactable(std::string_view key) const;
  /// Returns the number of keys in the range that exist at the newest revision. O(log n).
  [[nodiscard]] std::uint64_t count_live(const KeyRange& range) const;
  /// Returns the number of keys in the range that existed at `revision`, which must not be compacted. Takes
  /// O(log n), and also examines the keys of the leaves in which keys were created or deleted later.
  /// Subtracts the number of these keys from `keys_left`, and returns nothing if it is not sufficient.
  [[nodiscard]] std::optional<std::uint64_t> count_live_at(const KeyRange& range, std::int64_t revision,
                                                           std::size_t& keys_left) const;
  [[nodiscard]] Totals totals() const { return root_ == nullptr ? Totals{} : totals_of(*root_); }

 private:
  const Node* root_;
};

}  // namespace kv
