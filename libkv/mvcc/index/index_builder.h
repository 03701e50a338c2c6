// Builds a key index from all its keys in ascending order, which is much faster than to add them one by one.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/mvcc/index/index_node.h"

namespace kv {

/// Thread: the writer's.
class IndexBuilder {
 public:
  /// `pool` allocates the nodes, which will belong to `epoch`. It is not owned.
  IndexBuilder(NodePool& pool, Epoch epoch) : pool_(pool), epoch_(epoch) {}
  IndexBuilder(const IndexBuilder&) = delete;
  IndexBuilder& operator=(const IndexBuilder&) = delete;
  /// Frees the nodes unless finish() was called.
  ~IndexBuilder();

  /// Adds a key, which must be greater than all others. `first_revision` is that of its oldest version.
  void add(std::string_view key, const Entry& entry, std::int64_t first_revision);
  /// Returns the root, which belongs to the caller. It is null if there are no keys.
  [[nodiscard]] Node* finish();

 private:
  /// A node, and the separator between it and the previous one.
  struct Child {
    std::string separator;
    Node* node;
  };
  [[nodiscard]] std::vector<Child> make_parents(std::vector<Child> children);

  NodePool& pool_;
  const Epoch epoch_;
  std::vector<Child> leaves_;
};

}  // namespace kv
