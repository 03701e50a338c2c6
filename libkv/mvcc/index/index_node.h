// The nodes of the key index, which is a copy-on-write B-tree.
//
// Each node has the number of the epoch that created it. The writer changes nodes of the current epoch in
// place and copies all others first, so a published tree never changes while it is read. Nodes have no
// reference counts: a replaced node is retired, and freed when no live epoch can reach it (epoch.h). Nodes
// are allocated and freed only in this file and in index_node.cc.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "libkv/mvcc/index/packed_keys.h"
#include "libkv/mvcc/revision.h"

namespace kv {

/// The number of an epoch. During an epoch the writer changes the index; at its end it publishes the index as
/// a new version.
using Epoch = std::uint64_t;

/// A version of a key that is not the newest one.
struct OldVersion {
  std::int64_t main;
  std::uint32_t sub;
  std::uint32_t size : 31;  ///< size of its record in bytes
  std::uint32_t deleted : 1;

  [[nodiscard]] Revision revision() const { return {main, sub}; }
};

/// An array of older versions of a key, in ascending order. The chunks of a key form a linked list, the
/// newest first. New versions are written after the ones that published entries refer to, so epochs can share
/// a chunk.
struct HistoryChunk {
  Epoch epoch;
  HistoryChunk* older;
  std::uint32_t capacity;
  std::unique_ptr<OldVersion[]> versions;
};

/// The newest version of a key, and its history. Trivially copyable, so that copying a leaf is a plain memory
/// copy.
struct Entry {
  std::int64_t main;  ///< modification revision
  std::int64_t create;
  std::int64_t version;
  std::int64_t lease;
  HistoryChunk* history;        ///< the newest chunk; null if there are no older versions
  std::uint32_t history_count;  ///< number of versions in that chunk that belong to this entry
  std::uint32_t sub;
  std::uint32_t size : 31;  ///< size of its record in bytes
  std::uint32_t deleted : 1;

  [[nodiscard]] Revision revision() const { return {main, sub}; }
  /// Returns whether the key is deleted or has older versions, so that compaction may remove something.
  [[nodiscard]] bool is_compactable() const { return deleted != 0 || history != nullptr; }
};

/// Totals of a subtree, and bounds with which the keys of an older revision can be counted.
struct Totals {
  std::uint32_t live = 0;  ///< keys that are not deleted
  std::uint32_t compactable = 0;
  std::int64_t live_since = 0;  ///< no key was created or deleted after this revision
  std::int64_t empty_before = std::numeric_limits<std::int64_t>::max();  ///< no key has an older version

  Totals& operator+=(const Totals& other) {
    live += other.live;
    compactable += other.compactable;
    live_since = std::max(live_since, other.live_since);
    empty_before = std::min(empty_before, other.empty_before);
    return *this;
  }
  /// Returns the number of keys that existed at `revision`, or nothing if the keys have to be examined.
  [[nodiscard]] std::optional<std::uint64_t> live_at(std::int64_t revision) const {
    if (live_since <= revision) return live;
    if (empty_before > revision) return 0;
    return std::nullopt;
  }
};

struct Node {
  Epoch epoch;
  bool leaf;
};

struct Leaf : Node {
  Totals totals;
  PackedKeys keys;
  std::array<Entry, kFanout> entries;  // [0, keys.size()) are set

  [[nodiscard]] std::size_t size() const { return keys.size(); }
};

/// Child i holds the keys in [separators[i - 1], separators[i]).
struct Inner : Node {
  PackedKeys separators;
  std::size_t size;  ///< number of children
  std::array<Node*, kFanout> children;
  std::array<Totals, kFanout> totals;  ///< of each child
};

inline const Leaf& as_leaf(const Node& node) {
  return static_cast<const Leaf&>(node);
}
inline const Inner& as_inner(const Node& node) {
  return static_cast<const Inner&>(node);
}
inline Leaf& as_leaf(Node& node) {
  return static_cast<Leaf&>(node);
}
inline Inner& as_inner(Node& node) {
  return static_cast<Inner&>(node);
}

Totals totals_of(const Node& node);
/// Returns the numbers of live and compactable keys: 0 or 1.
Totals entry_totals(const Entry& entry);

// Nodes are also full if their keys become too large, so that copying a node remains cheap.
inline constexpr std::size_t kLeafKeyBytesMax = 16U << 10U;
[[nodiscard]] bool full(const Inner& inner);
/// Whether a leaf has no room for another key of this size.
[[nodiscard]] bool full(const Leaf& leaf, std::size_t key_bytes);

/// Returns the shortest string that is greater than `left` and not greater than `right`.
std::string_view separator_between(std::string_view left, std::string_view right);

/// Allocates and frees nodes. Keeps some freed nodes for reuse, because an epoch frees about as many nodes as
/// it creates. Thread: the writer's.
class NodePool {
 public:
  NodePool() = default;
  NodePool(const NodePool&) = delete;
  NodePool& operator=(const NodePool&) = delete;

  Leaf* make_leaf(Epoch epoch);
  Inner* make_inner(Epoch epoch);
  static HistoryChunk* make_chunk(Epoch epoch, HistoryChunk* older, std::uint32_t capacity);
  /// Returns a copy that belongs to `epoch`.
  Node* copy(const Node& node, Epoch epoch);
  /// Frees a node, but not its children or the histories of its keys.
  void free(Node* node);
  static void free(HistoryChunk* chunk);
  /// Frees a tree with all histories. `root` may be null.
  void free_tree(Node* root);

 private:
  std::vector<std::unique_ptr<Leaf>> spare_leaves_;
  std::vector<std::unique_ptr<Inner>> spare_inners_;
};

}  // namespace kv
