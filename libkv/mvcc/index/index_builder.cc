#include "libkv/mvcc/index/index_builder.h"

#include <algorithm>
#include <utility>

namespace kv {

IndexBuilder::~IndexBuilder() {
  for (const Child& leaf : leaves_) pool_.free_tree(leaf.node);
}

void IndexBuilder::add(std::string_view key, const Entry& entry, std::int64_t first_revision) {
  if (leaves_.empty()) {
    leaves_.push_back({.separator = {}, .node = pool_.make_leaf(epoch_)});
  } else if (const Leaf& last = as_leaf(*leaves_.back().node); full(last, key.size())) {
    std::string separator(separator_between(last.keys[last.size() - 1], key));
    Leaf* const next = pool_.make_leaf(epoch_);
    next->keys.reserve(last.keys.bytes());  // its keys probably have the same size
    leaves_.push_back({.separator = std::move(separator), .node = next});
  }
  Leaf& leaf = as_leaf(*leaves_.back().node);
  leaf.entries[leaf.size()] = entry;
  leaf.keys.insert(leaf.size(), key);
  Totals totals = entry_totals(entry);
  totals.live_since = entry.deleted == 0 ? entry.create : entry.main;
  totals.empty_before = first_revision;
  leaf.totals += totals;
}

Node* IndexBuilder::finish() {
  std::vector<Child> level = std::exchange(leaves_, {});
  while (level.size() > 1) level = make_parents(std::move(level));
  return level.empty() ? nullptr : level.front().node;
}

std::vector<IndexBuilder::Child> IndexBuilder::make_parents(std::vector<Child> children) {
  std::vector<Child> parents;
  for (Child& child : children) {
    if (parents.empty() || full(as_inner(*parents.back().node))) {
      parents.push_back({.separator = std::move(child.separator), .node = pool_.make_inner(epoch_)});
    } else {
      PackedKeys& separators = as_inner(*parents.back().node).separators;
      separators.insert(separators.size(), child.separator);
    }
    Inner& parent = as_inner(*parents.back().node);
    parent.children[parent.size] = child.node;
    parent.totals[parent.size] = totals_of(*child.node);
    ++parent.size;
  }
  return parents;
}

}  // namespace kv
