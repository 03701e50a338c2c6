#include "libkv/mvcc/index/index_view.h"

#include "libkv/mvcc/index/history.h"
#include "libraft/base/check.h"
#include "libraft/base/prefetch.h"

namespace kv {
namespace {

/// Counts the keys of a range in a subtree: see IndexView::count_live_at(). `from_begin` and `to_end` tell
/// whether the subtree may have keys before the range and after it.
std::optional<std::uint64_t> count_in(const Node& node, const KeyRange& range, bool from_begin, bool to_end,
                                      std::int64_t revision, std::size_t& keys_left) {
  std::uint64_t count = 0;
  if (node.leaf) {
    const Leaf& leaf = as_leaf(node);
    const std::size_t first = from_begin ? leaf.keys.lower_bound(range.begin) : 0;
    const std::size_t last = to_end ? leaf.keys.lower_bound(range.end) : leaf.size();
    if (last - first > keys_left) return std::nullopt;
    keys_left -= last - first;
    for (std::size_t i = first; i < last; ++i) {
      const auto version = version_at(leaf.entries[i], revision);
      if (version && version->deleted == 0) ++count;
    }
    return count;
  }
  const Inner& inner = as_inner(node);
  const std::size_t first = from_begin ? inner.separators.upper_bound(range.begin) : 0;
  const std::size_t last = to_end ? inner.separators.upper_bound(range.end) : inner.size - 1;
  for (std::size_t i = first; i <= last; ++i) {
    const bool has_begin = from_begin && i == first;
    const bool has_end = to_end && i == last;
    auto part = has_begin || has_end ? std::nullopt : inner.totals[i].live_at(revision);
    if (!part) part = count_in(*inner.children[i], range, has_begin, has_end, revision, keys_left);
    if (!part) return std::nullopt;
    count += *part;
  }
  return count;
}

}  // namespace

void IndexCursor::push(const Node* node, std::size_t at) {
  RAFT_CHECK(depth_ < kDepthMax);
  path_[depth_++] = {node, at};
}

template <class Skips>
void IndexCursor::advance_to_entry(const Skips& skips) {
  while (depth_ != 0) {
    Step& step = path_[depth_ - 1];
    if (step.node->leaf) {
      if (step.at < as_leaf(*step.node).size()) return;
    } else if (step.at < as_inner(*step.node).size) {
      const Inner& inner = as_inner(*step.node);
      if (skips(inner.totals[step.at])) {
        ++step.at;
      } else {
        push(inner.children[step.at], 0);
      }
      continue;
    }
    --depth_;
    if (depth_ != 0) ++path_[depth_ - 1].at;
  }
}

void IndexCursor::next(std::optional<std::int64_t> revision) {
  RAFT_CHECK(valid());
  ++path_[depth_ - 1].at;
  advance_to_entry([revision](const Totals& subtree) { return revision && subtree.live_at(*revision) == 0; });
}

const Entry* IndexView::find(std::string_view key) const {
  const Node* node = root_;
  if (node == nullptr) return nullptr;
  while (!node->leaf) {
    const Inner& inner = as_inner(*node);
    node = inner.children[inner.separators.upper_bound(key)];
  }
  const Leaf& leaf = as_leaf(*node);
  const std::size_t at = leaf.keys.lower_bound(key);
  return at < leaf.size() && leaf.keys[at] == key ? &leaf.entries[at] : nullptr;
}

std::optional<OldVersion> IndexView::find_at(std::string_view key, std::int64_t revision) const {
  const Entry* const entry = find(key);
  return entry == nullptr ? std::nullopt : version_at(*entry, revision);
}

IndexCursor IndexView::seek(std::string_view key) const {
  IndexCursor cursor;
  const Node* node = root_;
  if (node == nullptr) return cursor;
  while (!node->leaf) {
    const Inner& inner = as_inner(*node);
    const std::size_t at = inner.separators.upper_bound(key);
    cursor.push(node, at);
    node = inner.children[at];
    raft::prefetch(node, sizeof(Leaf));  // an inner node is smaller, but asking would wait for the memory
  }
  cursor.push(node, as_leaf(*node).keys.lower_bound(key));
  cursor.advance_to_entry([](const Totals&) { return false; });
  return cursor;
}

IndexCursor IndexView::seek_compactable(std::string_view key) const {
  IndexCursor cursor = seek(key);
  while (cursor.valid() && !cursor.entry().is_compactable()) {
    ++cursor.path_[cursor.depth_ - 1].at;
    cursor.advance_to_entry([](const Totals& subtree) { return subtree.compactable == 0; });
  }
  return cursor;
}

std::uint64_t IndexView::count_live(const KeyRange& range) const {
  std::size_t keys_left = SIZE_MAX;
  return *count_live_at(range, INT64_MAX, keys_left);
}

std::optional<std::uint64_t> IndexView::count_live_at(const KeyRange& range, std::int64_t revision,
                                                      std::size_t& keys_left) const {
  if (root_ == nullptr) return 0;
  if (range.kind == KeyRange::Kind::kOne) {
    const auto version = find_at(range.begin, revision);
    return version && version->deleted == 0 ? 1 : 0;
  }
  const bool has_end = range.kind == KeyRange::Kind::kBetween;
  if (has_end && range.begin >= range.end) return 0;
  return count_in(*root_, range, true, has_end, revision, keys_left);
}

}  // namespace kv
