#include "libkv/etcd/bbolt/writer.h"

#include "libraft/base/bytes.h"
#include "libraft/base/check.h"

namespace kv::bbolt {
namespace {

/// bbolt stores buckets up to this size within the page of the root bucket.
constexpr std::size_t kInlineBytesMax = kPageBytes / 4;
/// bbolt aborts if it deletes keys below a branch page with a single child.
constexpr std::size_t kChildrenMin = 2;
/// The page with the list of free pages, which is always empty. It is the first one after the meta pages.
constexpr PageId kFreelistPage = 2;

}  // namespace

Writer::Writer() {
  Pending none;
  write_page(PageType::kFreelist, none, 0);
}

void Writer::begin_bucket(std::string_view name) {
  RAFT_CHECK(bucket_.empty() && !name.empty() && !buckets_.contains(std::string(name)));
  bucket_ = name;
}

void Writer::add(std::string_view key, std::string_view value) {
  RAFT_CHECK(!bucket_.empty());
  add_entry({.key = std::string(key), .value = std::string(value)});
}

void Writer::end_bucket() {
  RAFT_CHECK(!bucket_.empty());
  const bool is_inline = levels_.empty() && leaf_.bytes <= kInlineBytesMax;
  std::string value;
  raft::ByteWriter writer(value);
  writer.u64(is_inline ? 0 : close_tree());
  writer.u64(0);  // sequence
  if (is_inline) {
    append_page(value, {.type = PageType::kLeaf}, leaf_.entries);
    leaf_ = {};
  }
  buckets_.emplace(std::exchange(bucket_, {}), std::move(value));
}

void Writer::finish() {
  RAFT_CHECK(bucket_.empty() && root_ == 0);
  for (auto& [name, value] : buckets_) {
    add_entry({.flags = kBucketFlag, .key = name, .value = std::move(value)});
  }
  root_ = close_tree();
}

std::string Writer::meta_pages() const {
  RAFT_CHECK(root_ != 0);
  Meta meta{.root = root_, .freelist = kFreelistPage, .pages = next_page_, .transaction = 2};
  std::string pages = encode_meta_page(0, meta);
  meta.transaction = 1;
  return pages += encode_meta_page(1, meta);
}

void Writer::add_entry(Entry entry) {
  RAFT_CHECK(!entry.key.empty() && entry.key.size() <= kKeyBytesMax && entry.value.size() <= kValueBytesMax);
  RAFT_CHECK(leaf_.entries.empty() || leaf_.entries.back().key < entry.key);
  const std::size_t bytes = kElementBytes + entry.key.size() + entry.value.size();
  if (leaf_.bytes + bytes > kPageBytes && !leaf_.entries.empty()) write_leaf();
  leaf_.bytes += bytes;
  leaf_.entries.push_back(std::move(entry));
}

void Writer::write_leaf() {
  std::string first = leaf_.entries.empty() ? std::string() : leaf_.entries.front().key;
  const PageId page = write_page(PageType::kLeaf, leaf_, leaf_.entries.size());
  add_child(0, std::move(first), page);
}

void Writer::add_child(std::size_t level, std::string key, PageId child) {
  if (level == levels_.size()) levels_.emplace_back();
  BranchLevel& at = levels_[level];
  Pending& children = at.children;
  children.bytes += kElementBytes + key.size();
  const bool fits = children.bytes <= kPageBytes || children.entries.size() < kChildrenMin;
  if (at.full == 0 && !fits) at.full = children.entries.size();
  children.entries.push_back({.child = child, .key = std::move(key)});
  // Keep enough children for another page.
  if (at.full > 0 && children.entries.size() == at.full + kChildrenMin) write_branch(level, at.full);
}

void Writer::write_branch(std::size_t level, std::size_t count) {
  BranchLevel& at = levels_[level];
  std::string first = at.children.entries.front().key;
  const PageId page = write_page(PageType::kBranch, at.children, count);
  at.full = 0;
  at.has_page = true;
  add_child(level + 1, std::move(first), page);
}

PageId Writer::close_tree() {
  if (!leaf_.entries.empty() || levels_.empty()) write_leaf();
  for (std::size_t level = 0;; ++level) {
    const BranchLevel& at = levels_[level];
    if (!at.has_page && at.children.entries.size() == 1) break;
    // There is one child more than fits. The last page gets two.
    if (at.full > kChildrenMin) write_branch(level, at.full - 1);
    write_branch(level, levels_[level].children.entries.size());
  }
  const PageId root = levels_.back().children.entries.front().child;
  levels_.clear();
  return root;
}

PageId Writer::write_page(PageType type, Pending& pending, std::size_t count) {
  const PageId id = next_page_;
  std::size_t bytes = kPageHeaderBytes;
  for (std::size_t i = 0; i < count; ++i) {
    bytes += kElementBytes + pending.entries[i].key.size() + pending.entries[i].value.size();
  }
  const std::size_t pages = (bytes + kPageBytes - 1) / kPageBytes;
  const std::size_t end = out_.size() + pages * kPageBytes;
  append_page(out_, {.id = id, .type = type, .overflow = static_cast<std::uint32_t>(pages - 1)},
              std::span(pending.entries).first(count));
  out_.resize(end);
  next_page_ += pages;
  pending.bytes -= bytes - kPageHeaderBytes;
  pending.entries.erase(pending.entries.begin(),
                        pending.entries.begin() + static_cast<std::ptrdiff_t>(count));
  return id;
}

void Writer::append_page(std::string& out, PageHeader header, std::span<const Entry> entries) {
  header.count = static_cast<std::uint16_t>(entries.size());
  append_page_header(out, header);
  raft::ByteWriter writer(out);
  std::size_t position = entries.size() * kElementBytes;  // relative to the fixed part of the entry
  for (const Entry& entry : entries) {
    if (header.type == PageType::kLeaf) writer.u32(entry.flags);
    writer.u32(static_cast<std::uint32_t>(position));
    writer.u32(static_cast<std::uint32_t>(entry.key.size()));
    if (header.type == PageType::kLeaf) {
      writer.u32(static_cast<std::uint32_t>(entry.value.size()));
    } else {
      writer.u64(entry.child);
    }
    position += entry.key.size() + entry.value.size() - kElementBytes;
  }
  for (const Entry& entry : entries) {
    out += entry.key;
    out += entry.value;
  }
}

}  // namespace kv::bbolt
