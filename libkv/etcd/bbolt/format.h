// The pages of a bbolt database (FORMAT.md): what the reader and the writer share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/export.h"
#include "libraft/base/result.h"

namespace kv::bbolt {

/// The number of a page. Its offset in the file is this number multiplied by the size of a page.
using PageId = std::uint64_t;

/// The size of the pages that are written. Databases from machines with larger pages can be read.
inline constexpr std::size_t kPageBytes = 4096;
inline constexpr std::size_t kPageBytesMin = 1024;
inline constexpr std::size_t kPageBytesMax = 65536;

inline constexpr std::size_t kPageHeaderBytes = 16;
inline constexpr std::size_t kMetaBytes = 64;
/// The fixed part of an entry in a branch or leaf page.
inline constexpr std::size_t kElementBytes = 16;
/// The value of a bucket, before its page if that is stored inline.
inline constexpr std::size_t kBucketBytes = 16;

/// The flag of entries in leaf pages that are buckets.
inline constexpr std::uint32_t kBucketFlag = 1;
/// The meta field `freelist` of databases that do not store the list of free pages.
inline constexpr PageId kNoFreelist = ~PageId{0};

enum class PageType : std::uint16_t { kBranch = 0x01, kLeaf = 0x02, kMeta = 0x04, kFreelist = 0x10 };

struct PageHeader {
  PageId id = 0;
  PageType type = PageType::kLeaf;
  std::uint16_t count = 0;     ///< number of entries
  std::uint32_t overflow = 0;  ///< number of pages after this one that belong to it
};

/// Describes the database after a transaction.
struct Meta {
  std::uint32_t page_bytes = kPageBytes;
  PageId root = 0;                ///< of the bucket that contains all others
  PageId freelist = kNoFreelist;  ///< lists the pages that are not used
  PageId pages = 0;               ///< number of pages in the database
  std::uint64_t transaction = 0;  ///< the meta page with the higher number is valid
};

inline std::unexpected<raft::Error> corrupt(std::string where, std::string what) {
  return raft::fail(raft::ErrorCode::kCorruption, std::move(where), std::move(what));
}

void append_page_header(std::string& out, const PageHeader& header);
/// Requires kPageHeaderBytes bytes. The type may be unknown.
PageHeader read_page_header(std::string_view bytes);

/// Returns a meta page of kPageBytes bytes.
std::string encode_meta_page(PageId id, const Meta& meta);
/// Reads the first kPageHeaderBytes + kMetaBytes bytes of a meta page. Fails with kCorruption if they are not
/// a meta page or if the checksum is wrong, and with kMismatch if the format has another version.
KV_EXPORT raft::Result<Meta> decode_meta_page(std::string_view bytes);

/// An entry of a page. The strings are views into the page.
struct Element {
  std::string_view key;
  std::string_view value;  ///< leaf pages only
  PageId child = 0;        ///< branch pages only: contains the keys from `key` on
  bool is_bucket = false;  ///< leaf pages only
};

/// A branch or leaf page that was read and verified.
class Page {
 public:
  /// `bytes` is the page with its overflow pages, or an inline page. Fails with kCorruption if it is neither
  /// a branch nor a leaf page, or if an entry is not within the page. `where` is the location for the error.
  static raft::Result<Page> decode(std::string bytes, const std::string& where);

  [[nodiscard]] bool is_leaf() const { return is_leaf_; }
  [[nodiscard]] const std::vector<Element>& elements() const { return elements_; }

 private:
  bool is_leaf_ = false;
  std::unique_ptr<const std::string> bytes_;  // so that the elements stay valid when the page is moved
  std::vector<Element> elements_;
};

}  // namespace kv::bbolt
