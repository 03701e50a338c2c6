// A branch or leaf page that was read and verified.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "libkv/etcd/bbolt/format.h"
#include "libraft/base/result.h"

namespace kv::bbolt {

/// An entry of a page. The strings are views into the page.
struct Element {
  std::string_view key;
  std::string_view value;  ///< leaf pages only
  PageId child = 0;        ///< branch pages only: contains the keys from `key` on
  bool is_bucket = false;  ///< leaf pages only
};

class Page {
 public:
  /// `bytes` is the page with its overflow pages, or an inline page. Fails with kCorruption if it is neither
  /// a branch nor a leaf page, or if an entry is not within the page. `where` is the location for the error.
  static raft::Result<Page> decode(std::string bytes, const std::string& where);

  [[nodiscard]] bool is_leaf() const { return header_.type == PageType::kLeaf; }
  [[nodiscard]] std::size_t count() const { return header_.count; }
  /// Requires index < count().
  [[nodiscard]] Element at(std::size_t index) const;

 private:
  Page(PageHeader header, std::string bytes) : header_(header), bytes_(std::move(bytes)) {}

  PageHeader header_;
  std::string bytes_;
};

}  // namespace kv::bbolt
