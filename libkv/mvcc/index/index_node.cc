#include "libkv/mvcc/index/index_node.h"

#include <algorithm>

#include "libraft/base/prefetch.h"

namespace kv {
namespace {

constexpr std::size_t kSeparatorBytesMax = 64U << 10U;
constexpr std::size_t kSplitByBytesMin = 4;  // nodes with fewer entries are not split because of their size

/// Enough nodes for a few batches. They keep their key buffers unless these are large.
constexpr std::size_t kSpareMax = 1024;
constexpr std::size_t kSpareKeyBytesMax = 8U << 10U;

template <class T>
T* take(std::vector<std::unique_ptr<T>>& spare) {
  if (spare.empty()) return std::make_unique_for_overwrite<T>().release();
  T* const node = spare.back().release();
  spare.pop_back();
  if (!spare.empty()) raft::prefetch(spare.back().get(), sizeof(T));
  return node;
}

template <class T>
void put_back(std::vector<std::unique_ptr<T>>& spare, T* node, PackedKeys& keys) {
  std::unique_ptr<T> owner(node);
  if (spare.size() >= kSpareMax || keys.capacity() > kSpareKeyBytesMax) return;
  keys.clear();
  spare.push_back(std::move(owner));
}

}  // namespace

Leaf* NodePool::make_leaf(Epoch epoch) {
  Leaf* const leaf = take(spare_leaves_);
  leaf->epoch = epoch;
  leaf->leaf = true;
  leaf->totals = {};
  return leaf;
}

Inner* NodePool::make_inner(Epoch epoch) {
  Inner* const inner = take(spare_inners_);
  inner->epoch = epoch;
  inner->leaf = false;
  inner->size = 0;
  return inner;
}

HistoryChunk* NodePool::make_chunk(Epoch epoch, HistoryChunk* older, std::uint32_t capacity) {
  auto versions = std::make_unique_for_overwrite<OldVersion[]>(capacity);
  return std::make_unique<HistoryChunk>(HistoryChunk{epoch, older, capacity, std::move(versions)}).release();
}

Node* NodePool::copy(const Node& node, Epoch epoch) {
  raft::prefetch(&node, node.leaf ? sizeof(Leaf) : sizeof(Inner));
  if (node.leaf) {
    const Leaf& from = as_leaf(node);
    Leaf* const leaf = make_leaf(epoch);
    leaf->totals = from.totals;
    leaf->keys.append(from.keys);
    std::copy_n(from.entries.begin(), from.size(), leaf->entries.begin());
    return leaf;
  }
  const Inner& from = as_inner(node);
  Inner* const inner = make_inner(epoch);
  inner->size = from.size;
  inner->separators.append(from.separators);
  std::copy_n(from.children.begin(), from.size, inner->children.begin());
  std::copy_n(from.totals.begin(), from.size, inner->totals.begin());
  return inner;
}

void NodePool::free(Node* node) {
  if (node->leaf) {
    put_back(spare_leaves_, &as_leaf(*node), as_leaf(*node).keys);
  } else {
    put_back(spare_inners_, &as_inner(*node), as_inner(*node).separators);
  }
}

void NodePool::free(HistoryChunk* chunk) {
  const std::unique_ptr<HistoryChunk> owner(chunk);
}

void NodePool::free_tree(Node* root) {
  if (root == nullptr) return;
  if (root->leaf) {
    Leaf& leaf = as_leaf(*root);
    for (std::size_t i = 0; i < leaf.size(); ++i) {
      for (HistoryChunk* chunk = leaf.entries[i].history; chunk != nullptr;) {
        HistoryChunk* const older = chunk->older;
        free(chunk);
        chunk = older;
      }
    }
  } else {
    // The recursion is as deep as the tree, which has only a few levels.
    Inner& inner = as_inner(*root);
    for (std::size_t i = 0; i < inner.size; ++i) free_tree(inner.children[i]);
  }
  free(root);
}

Totals entry_totals(const Entry& entry) {
  return {.live = entry.deleted == 0 ? 1U : 0U, .compactable = entry.is_compactable() ? 1U : 0U};
}

bool full(const Inner& inner) {
  return inner.size == kFanout ||
         (inner.size >= kSplitByBytesMin && inner.separators.bytes() > kSeparatorBytesMax);
}

bool full(const Leaf& leaf, std::size_t key_bytes) {
  return leaf.size() == kFanout ||
         (leaf.size() >= kSplitByBytesMin && leaf.keys.bytes() + key_bytes > kLeafKeyBytesMax);
}

std::string_view separator_between(std::string_view left, std::string_view right) {
  const auto differs = std::mismatch(left.begin(), left.end(), right.begin(), right.end()).second;
  return right.substr(0, static_cast<std::size_t>(differs - right.begin()) + 1);
}

Totals totals_of(const Node& node) {
  if (node.leaf) return as_leaf(node).totals;
  Totals sum;
  const Inner& inner = as_inner(node);
  for (std::size_t i = 0; i < inner.size; ++i) sum += inner.totals[i];
  return sum;
}

}  // namespace kv
