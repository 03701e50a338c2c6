#include "libkv/mvcc/index/key_index.h"

#include <algorithm>
#include <string>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/prefetch.h"

namespace kv {
namespace {

/// Replaces the part `before` of a sum by `after`.
void adjust(Totals& sum, const Totals& before, const Totals& after) {
  sum.live += after.live - before.live;
  sum.compactable += after.compactable - before.compactable;
  sum.live_since = std::max(sum.live_since, after.live_since);
  sum.empty_before = std::min(sum.empty_before, after.empty_before);
}

/// Returns the totals of a leaf whose entries were in a leaf with the totals `before`.
Totals totals_after_split(const Leaf& leaf, const Totals& before) {
  Totals sum;
  if (leaf.size() == 0) return sum;
  for (std::size_t i = 0; i < leaf.size(); ++i) sum += entry_totals(leaf.entries[i]);
  sum.live_since = before.live_since;
  sum.empty_before = before.empty_before;
  return sum;
}

}  // namespace

KeyIndex::~KeyIndex() {
  reset(nullptr);
}

void KeyIndex::reset(Node* root) {
  pool_.free_tree(std::exchange(root_, root));
  for (const Retired& item : std::exchange(retired_, {})) item.free(pool_);
}

const Entry* KeyIndex::entry_at(const Position& position, std::string_view key) const {
  const Leaf& leaf = *position.leaf;
  return position.at < leaf.size() && leaf.keys[position.at] == key ? &leaf.entries[position.at] : nullptr;
}

void KeyIndex::add_version_at(Position position, std::string_view key, const NewVersion& version) {
  const bool known = entry_at(position, key) != nullptr;
  if (!known) make_room(position, key);
  Leaf& leaf = *position.leaf;
  const Totals totals_before = leaf.totals;
  Entry& entry = leaf.entries[position.at];
  Totals before;
  bool was_live = false;
  if (known) {
    RAFT_CHECK(entry.revision() < version.revision);
    before = entry_totals(entry);
    was_live = entry.deleted == 0;
    push_history(entry, epoch_);
  } else {
    const std::size_t following = leaf.size() - position.at;
    std::copy_backward(&entry, &entry + following, &entry + following + 1);
    leaf.keys.insert(position.at, key);
    entry.history = nullptr;
    entry.history_count = 0;
  }
  entry.main = version.revision.main;
  entry.sub = version.revision.sub;
  entry.create = version.create;
  entry.version = version.version;
  entry.lease = version.lease;
  entry.size = version.size & 0x7fffffffU;
  entry.deleted = version.deleted ? 1 : 0;
  Totals after = entry_totals(entry);
  if (was_live == version.deleted) after.live_since = version.revision.main;
  if (!known) after.empty_before = version.revision.main;
  adjust(leaf.totals, before, after);
  update_path_totals(position, totals_before);
}

void KeyIndex::compact_key(std::string_view key, std::int64_t compacted, std::vector<OldVersion>& removed) {
  const Entry* const found = view().find(key);
  if (found == nullptr || !found->is_compactable()) return;
  const std::vector<OldVersion> versions = all_versions(*found);
  const std::size_t removed_count = count_removable(versions, compacted);
  if (removed_count == 0) return;
  removed.insert(removed.end(), versions.begin(),
                 versions.begin() + static_cast<std::ptrdiff_t>(removed_count));
  const Position position = descend(key);
  Entry& entry = position.leaf->entries[position.at];
  if (removed_count == versions.size()) {
    keep_newest_history(entry, 0, epoch_, retired_);
    erase(position);
    return;
  }
  const Totals totals_before = position.leaf->totals;
  const Totals before = entry_totals(entry);
  keep_newest_history(entry, versions.size() - 1 - removed_count, epoch_, retired_);
  adjust(position.leaf->totals, before, entry_totals(entry));
  update_path_totals(position, totals_before);
}

std::vector<Retired> KeyIndex::finish_epoch() {
  ++epoch_;
  return std::exchange(retired_, {});
}

Node* KeyIndex::make_writable(Node* node) {
  if (node->epoch == epoch_) return node;
  Node* const copy = pool_.copy(*node, epoch_);
  retire(node);
  return copy;
}

KeyIndex::Position KeyIndex::descend(std::string_view key) {
  path_.clear();
  if (root_ == nullptr) root_ = pool_.make_leaf(epoch_);
  root_ = make_writable(root_);
  if (!root_->leaf && full(as_inner(*root_))) {
    grow_root();
    split_inner(as_inner(*root_), 0);
  }
  Node* node = root_;
  while (!node->leaf) {
    Inner& inner = as_inner(*node);
    std::size_t at = inner.separators.upper_bound(key);
    inner.children[at] = make_writable(inner.children[at]);
    if (!inner.children[at]->leaf && full(as_inner(*inner.children[at]))) {
      split_inner(inner, at);
      if (key >= inner.separators[at]) ++at;
    }
    path_.push_back({&inner, at});
    node = inner.children[at];
  }
  Leaf& leaf = as_leaf(*node);
  const std::size_t at = leaf.keys.lower_bound(key);
  if (at < leaf.size() && leaf.entries[at].history != nullptr)
    raft::prefetch(leaf.entries[at].history, sizeof(HistoryChunk));
  return {.path = path_, .leaf = &leaf, .at = at};
}

void KeyIndex::grow_root() {
  Inner* const root = pool_.make_inner(epoch_);
  root->size = 1;
  root->children[0] = root_;
  root->totals[0] = totals_of(*root_);
  root_ = root;
}

void KeyIndex::insert_child(Inner& parent, std::size_t at, std::string_view separator, Node* child) {
  RAFT_CHECK(parent.size < kFanout);
  RAFT_CHECK(at > 0 && at <= parent.size);
  parent.separators.insert(at - 1, separator);
  std::copy_backward(&parent.children[at], &parent.children[0] + parent.size,
                     &parent.children[0] + parent.size + 1);
  std::copy_backward(&parent.totals[at], &parent.totals[0] + parent.size,
                     &parent.totals[0] + parent.size + 1);
  parent.children[at] = child;
  parent.totals[at] = totals_of(*child);
  ++parent.size;
  parent.totals[at - 1] = totals_of(*parent.children[at - 1]);
}

void KeyIndex::split_leaf(Inner& parent, std::size_t at, std::size_t from, std::string_view right_first) {
  Leaf& left = as_leaf(*parent.children[at]);
  RAFT_CHECK(from > 0 && from <= left.size());
  // Copied before the keys move, because `right_first` may refer to a key of this leaf.
  const std::string separator(separator_between(left.keys[from - 1], right_first));
  Leaf* const right = pool_.make_leaf(epoch_);
  if (from == left.size())
    right->keys.reserve(left.keys.bytes());  // ascending keys, probably of the same size
  std::copy(&left.entries[0] + from, &left.entries[0] + left.size(), right->entries.begin());
  left.keys.move_tail(from, right->keys);
  const Totals before = left.totals;
  left.totals = totals_after_split(left, before);
  right->totals = totals_after_split(*right, before);
  insert_child(parent, at + 1, separator, right);
}

void KeyIndex::split_inner(Inner& parent, std::size_t at) {
  Inner& left = as_inner(*parent.children[at]);
  const std::size_t from = left.size / 2;
  Inner* const right = pool_.make_inner(epoch_);
  const std::string separator(left.separators[from - 1]);
  left.separators.move_tail(from, right->separators);
  left.separators.erase(from - 1);
  right->size = left.size - from;
  std::copy_n(&left.children[from], right->size, right->children.begin());
  std::copy_n(&left.totals[from], right->size, right->totals.begin());
  left.size = from;
  insert_child(parent, at + 1, separator, right);
}

std::optional<std::size_t> KeyIndex::find_pair_to_redistribute(const Inner& parent, std::size_t at,
                                                               std::size_t key_bytes) {
  const auto may_share = [&](std::size_t left_at) {
    const Leaf& left = as_leaf(*parent.children[left_at]);
    const Leaf& right = as_leaf(*parent.children[left_at + 1]);
    return std::min(left.size(), right.size()) <= kFanout * 5 / 8 &&
           left.keys.bytes() + right.keys.bytes() + key_bytes <= kLeafKeyBytesMax;
  };
  if (at > 0 && may_share(at - 1)) return at - 1;
  if (at + 1 < parent.size && may_share(at)) return at;
  return std::nullopt;
}

void KeyIndex::redistribute(Inner& parent, std::size_t left_at) {
  parent.children[left_at] = make_writable(parent.children[left_at]);
  Leaf& left = as_leaf(*parent.children[left_at]);
  const Leaf& old_right = as_leaf(*parent.children[left_at + 1]);
  Leaf* const right = pool_.make_leaf(epoch_);
  right->keys.reserve((left.keys.bytes() + old_right.keys.bytes()) * 5 / 8);  // a little more than half
  Totals before = left.totals;
  before += old_right.totals;
  const std::size_t half = (left.size() + old_right.size()) / 2;
  const std::size_t kept = std::min(left.size(), half);
  const std::size_t taken = half - kept;  // from the right leaf
  Entry* end = std::copy(&left.entries[0] + kept, &left.entries[0] + left.size(), right->entries.begin());
  std::copy(&old_right.entries[0] + taken, &old_right.entries[0] + old_right.size(), end);
  std::copy_n(old_right.entries.begin(), taken, &left.entries[0] + kept);
  left.keys.move_tail(kept, right->keys);
  left.keys.append(old_right.keys, 0, taken);
  right->keys.append(old_right.keys, taken, old_right.size());
  left.totals = totals_after_split(left, before);
  right->totals = totals_after_split(*right, before);

  const std::string separator(separator_between(left.keys[half - 1], right->keys[0]));
  parent.separators.erase(left_at);
  parent.separators.insert(left_at, separator);
  retire(parent.children[left_at + 1]);
  parent.children[left_at + 1] = right;
  parent.totals[left_at] = left.totals;
  parent.totals[left_at + 1] = right->totals;
}

void KeyIndex::make_room(Position& position, std::string_view key) {
  if (!full(*position.leaf, key.size())) return;
  if (position.path.empty()) {
    grow_root();
    position.path.push_back({&as_inner(*root_), 0});
  }
  Step& step = position.path.back();
  Leaf& left = *position.leaf;
  // A key after the last one is probably part of an ascending sequence, so start a new leaf and leave this
  // one full.
  const bool at_end = position.at == left.size();
  const auto sharing = at_end ? std::nullopt : find_pair_to_redistribute(*step.inner, step.at, key.size());
  if (sharing) {
    // Needs less memory than splitting every full leaf: with keys in any order, 77 % of the space is used
    // instead of 68 %.
    redistribute(*step.inner, *sharing);
    step.at = *sharing;
  } else {
    const std::size_t from = at_end ? left.size() : left.size() / 2;
    split_leaf(*step.inner, step.at, from, at_end ? key : left.keys[from]);
  }
  if (at_end || key >= step.inner->separators[step.at]) ++step.at;
  position.leaf = &as_leaf(*step.inner->children[step.at]);
  position.at = position.leaf->keys.lower_bound(key);
}

void KeyIndex::update_path_totals(const Position& position, const Totals& before) {
  for (const Step& step : position.path) adjust(step.inner->totals[step.at], before, position.leaf->totals);
}

void KeyIndex::erase(const Position& position) {
  Leaf& leaf = *position.leaf;
  const Totals before = leaf.totals;
  Entry& entry = leaf.entries[position.at];
  adjust(leaf.totals, entry_totals(entry), Totals{});
  std::copy(&entry + 1, &leaf.entries[0] + leaf.size(), &entry);
  leaf.keys.erase(position.at);
  update_path_totals(position, before);
  for (std::size_t level = position.path.size(); level > 0; --level) {
    rebalance(*position.path[level - 1].inner, position.path[level - 1].at);
  }
  while (root_ != nullptr && !root_->leaf && as_inner(*root_).size <= 1) {
    Node* const old = root_;
    root_ = as_inner(*old).size == 1 ? as_inner(*old).children[0] : nullptr;
    retire(old);
  }
}

void KeyIndex::erase_child(Inner& parent, std::size_t at) {
  if (parent.size > 1) parent.separators.erase(at == 0 ? 0 : at - 1);
  std::copy(&parent.children[0] + at + 1, &parent.children[0] + parent.size, &parent.children[0] + at);
  std::copy(&parent.totals[0] + at + 1, &parent.totals[0] + parent.size, &parent.totals[0] + at);
  --parent.size;
}

void KeyIndex::rebalance(Inner& parent, std::size_t at) {
  const Node& child = *parent.children[at];
  const std::size_t size = child.leaf ? as_leaf(child).size() : as_inner(child).size;
  if (size >= kFanout / 4) return;
  if (size == 0) {
    retire(parent.children[at]);
    erase_child(parent, at);
    return;
  }
  if (at + 1 < parent.size && join(parent, at)) return;
  if (at > 0) join(parent, at - 1);
}

bool KeyIndex::join(Inner& parent, std::size_t left_at) {
  // Leave some room in the merged node. Otherwise the next insertion would split it again.
  constexpr std::size_t kJoinedMax = kFanout * 3 / 4;
  Node* const right = parent.children[left_at + 1];
  if (right->leaf) {
    const Leaf& from = as_leaf(*right);
    const Leaf& into = as_leaf(*parent.children[left_at]);
    if (into.size() + from.size() > kJoinedMax || into.keys.bytes() + from.keys.bytes() > kLeafKeyBytesMax) {
      return false;
    }
    parent.children[left_at] = make_writable(parent.children[left_at]);
    Leaf& target = as_leaf(*parent.children[left_at]);
    std::copy_n(from.entries.begin(), from.size(), target.entries.begin() + target.size());
    target.keys.append(from.keys);
    target.totals += from.totals;
  } else {
    const Inner& from = as_inner(*right);
    if (as_inner(*parent.children[left_at]).size + from.size > kJoinedMax) return false;
    parent.children[left_at] = make_writable(parent.children[left_at]);
    Inner& target = as_inner(*parent.children[left_at]);
    target.separators.insert(target.separators.size(), parent.separators[left_at]);
    target.separators.append(from.separators);
    std::copy_n(from.children.begin(), from.size, &target.children[target.size]);
    std::copy_n(from.totals.begin(), from.size, &target.totals[target.size]);
    target.size += from.size;
  }
  parent.totals[left_at] += parent.totals[left_at + 1];
  retire(right);
  erase_child(parent, left_at + 1);
  return true;
}

}  // namespace kv
