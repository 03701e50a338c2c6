// The older versions of a key. New versions are appended without copying the others.
#pragma once

#include <optional>
#include <vector>

#include "libkv/mvcc/index/index_node.h"

namespace kv {

/// A node or chunk that the current epoch has replaced. It may be freed when no live epoch can reach it any
/// more.
struct Retired {
  Node* node = nullptr;
  HistoryChunk* chunk = nullptr;  ///< exactly one of the two is set

  /// The first epoch that can reach it.
  [[nodiscard]] Epoch epoch() const { return node != nullptr ? node->epoch : chunk->epoch; }
  void free(NodePool& pool) const { node != nullptr ? pool.free(node) : NodePool::free(chunk); }
};

/// Appends the entry's newest version to its history. The caller then replaces the newest version. O(1).
void push_history(Entry& entry, Epoch epoch);

/// Returns the version that was the newest at revision `main`; it may be a tombstone. Returns nothing if the
/// key did not exist yet, or if that version has been compacted. O(log n).
std::optional<OldVersion> version_at(const Entry& entry, std::int64_t main);

/// Returns all versions in ascending order, including the newest.
std::vector<OldVersion> all_versions(const Entry& entry);

/// Returns how many of `versions` (all versions of a key, in ascending order) a compaction at `compacted`
/// removes: all before the newest version at or below that revision, and that one too if it is a tombstone
/// below it (ETCD_API.md#compact).
std::size_t count_removable(const std::vector<OldVersion>& versions, std::int64_t compacted);

/// Keeps only the newest `keep` of the older versions, of which there must be at least that many. Adds the
/// replaced chunks to `retired`.
void keep_newest_history(Entry& entry, std::size_t keep, Epoch epoch, std::vector<Retired>& retired);

}  // namespace kv
