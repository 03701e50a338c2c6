// An ordered index from keys to their versions: a copy-on-write B-tree with one writer, which can count
// ranges.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/export.h"
#include "libkv/mvcc/index/history.h"
#include "libkv/mvcc/index/index_node.h"
#include "libkv/mvcc/index/index_view.h"
#include "libkv/mvcc/rows/record.h"

namespace kv {

/// A version to add to the index. For a tombstone, `create` and `version` are 0.
struct NewVersion {
  Revision revision;
  std::int64_t create = 0;
  std::int64_t version = 0;
  std::int64_t lease = 0;
  std::uint32_t size = 0;  ///< size of its record in bytes
  bool deleted = false;
};

inline NewVersion new_version(const Revision& revision, const Record& record, std::uint32_t size) {
  return {.revision = revision,
          .create = record.create,
          .version = record.version,
          .lease = record.lease,
          .size = size,
          .deleted = record.deleted};
}

/// The writer's view of the index. A change takes O(log n). The first change of a node in an epoch copies the
/// node. Thread: the writer's.
class KeyIndex {
 public:
  /// `pool` allocates and frees the nodes. It is not owned.
  explicit KeyIndex(NodePool& pool) : pool_(pool) {}
  KeyIndex(const KeyIndex&) = delete;
  KeyIndex& operator=(const KeyIndex&) = delete;
  /// Frees the tree and the nodes that the current epoch has replaced. No epoch may have readers.
  KV_EXPORT ~KeyIndex();

  /// Replaces the whole index by the tree `root`, which belongs to the current epoch. It may be null. Must
  /// not be called after an epoch was finished.
  void reset(Node* root);

  /// Adds a version of `key` as the newest one and moves the previous version to the history. `make` returns
  /// the new version. It is called with the current entry, or with null for a new key, and must not use the
  /// index. The versions of a key must be added in ascending order of revision.
  ///
  /// The tree is searched only once: nodes are copied on the way down, before it is known whether the key
  /// exists.
  template <class Make>
  void add_version(std::string_view key, Make make) {
    const Position position = descend(key);
    add_version_at(position, key, make(entry_at(position, key)));
  }

  /// Removes the versions of `key` that a compaction at `compacted` removes, and appends them to `removed` in
  /// ascending order.
  void compact_key(std::string_view key, std::int64_t compacted, std::vector<OldVersion>& removed);

  /// Ends the epoch: its nodes are read-only from now on. Returns the nodes that it replaced.
  std::vector<Retired> finish_epoch();

  /// The current epoch, which the next published version of the index will have.
  [[nodiscard]] Epoch epoch() const { return epoch_; }
  [[nodiscard]] const Node* root() const { return root_; }
  /// Includes the changes of the current epoch. Valid until the next change.
  [[nodiscard]] IndexView view() const { return IndexView(root_); }

 private:
  struct Step {
    Inner* inner;
    std::size_t at;
  };
  /// The position of an entry: its leaf, its index in the leaf, and the path from the root.
  struct Position {
    std::vector<Step>& path;
    Leaf* leaf = nullptr;
    std::size_t at = 0;
  };

  [[nodiscard]] const Entry* entry_at(const Position& position, std::string_view key) const;
  void add_version_at(Position position, std::string_view key, const NewVersion& version);
  /// Copies the node unless it was created in this epoch.
  Node* make_writable(Node* node);
  void retire(Node* node) { retired_.push_back({.node = node, .chunk = nullptr}); }
  /// Finds the leaf for `key` and makes all nodes on the path writable. Splits full inner nodes on the way,
  /// so that each one has room for another child.
  Position descend(std::string_view key);
  void grow_root();
  /// Splits child `at` of `parent`. The entries from `from` on move to the new right node.
  void split_leaf(Inner& parent, std::size_t at, std::size_t from, std::string_view right_first);
  void split_inner(Inner& parent, std::size_t at);
  void insert_child(Inner& parent, std::size_t at, std::string_view separator, Node* child);
  /// Distributes the entries of the leaves `left_at` and `left_at` + 1 equally. One of them must not be full.
  void redistribute(Inner& parent, std::size_t left_at);
  /// Looks for a neighbour of the leaf `at` that has room for some of its entries. Returns the position of
  /// the left one of these two leaves, or nullopt if neither neighbour has room.
  static std::optional<std::size_t> find_pair_to_redistribute(const Inner& parent, std::size_t at,
                                                              std::size_t key_bytes);
  /// Makes room for `key` in the leaf. The position may move to a neighbour of the leaf.
  void make_room(Position& position, std::string_view key);
  /// Updates the totals on the path after those of the leaf have changed.
  static void update_path_totals(const Position& position, const Totals& before);
  void erase(const Position& position);
  void erase_child(Inner& parent, std::size_t at);
  /// Merges child `at` with a neighbour if both fit into one node. Removes it if it is empty.
  void rebalance(Inner& parent, std::size_t at);
  bool join(Inner& parent, std::size_t left);

  NodePool& pool_;
  Node* root_ = nullptr;
  Epoch epoch_ = 1;
  std::vector<Retired> retired_;  // replaced during the current epoch
  std::vector<Step> path_;        // used by descend(); kept to avoid allocations
};

}  // namespace kv
