// Writes a bbolt database from keys in ascending order.
//
//     bbolt::Writer writer;
//     writer.begin_bucket("key");
//     writer.add("a", "1");
//     writer.add("b", "2");
//     writer.end_bucket();
//     writer.finish();
//     file = writer.meta_pages() + writer.take();
//
// The file begins with two meta pages that contain its size and the location of the root bucket, so they are
// known last. To write into a file, leave room for them. To send a database as a stream, write it twice, and
// discard the pages of the first time: the same entries always give the same bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/etcd/bbolt/format.h"
#include "libkv/export.h"

namespace kv::bbolt {

/// Limits of bbolt.
inline constexpr std::size_t kKeyBytesMax = 32768;
inline constexpr std::size_t kValueBytesMax = (std::size_t{1} << 31U) - 2;

/// All pages except the last ones of each bucket are full, and none is free. Holds a few pages, and the bytes
/// that have not been taken yet. Thread: one.
class KV_EXPORT Writer {
 public:
  Writer();

  /// Begins a bucket. No two buckets may have the same name; their order does not matter.
  void begin_bucket(std::string_view name);
  /// Adds an entry to the bucket. Keys must not be empty, and must be added in ascending order.
  void add(std::string_view key, std::string_view value);
  void end_bucket();
  /// Has to be called after the last bucket.
  void finish();

  /// Returns the pages that are complete. They follow those returned before; the first ones follow the meta
  /// pages.
  std::string take() { return std::exchange(out_, {}); }
  /// The number of bytes that take() would return.
  [[nodiscard]] std::size_t ready() const { return out_.size(); }
  /// Returns the meta pages. Requires finish().
  [[nodiscard]] std::string meta_pages() const;
  /// The size of the whole database. Requires finish().
  [[nodiscard]] std::uint64_t bytes() const { return next_page_ * kPageBytes; }

 private:
  struct Entry {
    std::uint32_t flags = 0;  // leaf pages only
    PageId child = 0;         // branch pages only
    std::string key;
    std::string value;  // leaf pages only
  };
  /// Entries that have not been written to a page yet.
  struct Pending {
    std::vector<Entry> entries;
    std::size_t bytes = kPageHeaderBytes;  // of a page with all of them
  };
  /// The branch pages at one distance from the leaf pages.
  struct BranchLevel {
    Pending children;
    std::size_t full = 0;   // the number of children that fill a page; 0: all of them fit
    bool has_page = false;  // a page was written
  };

  static void append_page(std::string& out, PageHeader header, std::span<const Entry> entries);
  void add_entry(Entry entry);
  void write_leaf();
  void add_child(std::size_t level, std::string key, PageId child);
  void write_branch(std::size_t level, std::size_t count);
  /// Completes the tree of the current bucket. Returns its root page.
  PageId close_tree();
  /// Writes the first `count` entries to a page and removes them. Returns the number of the page.
  PageId write_page(PageType type, Pending& pending, std::size_t count);

  std::string out_;
  PageId next_page_ = 2;  // 0 and 1 are the meta pages
  PageId root_ = 0;
  Pending leaf_;
  std::vector<BranchLevel> levels_;  // the first one is that above the leaf pages
  std::string bucket_;
  std::map<std::string, std::string> buckets_;  // names and values
};

}  // namespace kv::bbolt
