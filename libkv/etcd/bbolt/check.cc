#include "libkv/etcd/bbolt/check.h"

#include <vector>

#include "libraft/base/bytes.h"

namespace kv::bbolt {
namespace {

class PageCheck {
 public:
  explicit PageCheck(const Database& database) : database_(database), seen_(database.meta().pages) {}

  raft::Result<void> run() {
    seen_[0] = seen_[1] = true;
    todo_.push_back(database_.meta().root);
    while (!todo_.empty()) {
      const PageId id = todo_.back();
      todo_.pop_back();
      RETURN_IF_ERROR(visit(id));
    }
    if (database_.meta().freelist == kNoFreelist) return {};  // so bbolt uses all other pages as free ones
    RETURN_IF_ERROR(visit_freelist());
    for (PageId id = 0; id < seen_.size(); ++id) {
      if (!seen_[id]) return corrupt(id, "is neither used nor free");
    }
    return {};
  }

 private:
  [[nodiscard]] std::unexpected<raft::Error> corrupt(PageId id, const std::string& what) const {
    return raft::fail(raft::ErrorCode::kCorruption, database_.location_of(id), what);
  }
  raft::Result<void> mark(PageId id) {
    if (id >= seen_.size()) return corrupt(id, "is listed as free, but does not exist");
    if (seen_[id]) return corrupt(id, "is used twice");
    seen_[id] = true;
    return {};
  }
  /// Marks a page and its overflow pages, and returns its bytes.
  raft::Result<std::string> take(PageId id) {
    ASSIGN_OR_RETURN(std::string bytes, database_.load_bytes(id));
    for (PageId i = 0; i < bytes.size() / database_.meta().page_bytes; ++i) RETURN_IF_ERROR(mark(id + i));
    return bytes;
  }

  raft::Result<void> visit(PageId id) {
    ASSIGN_OR_RETURN(std::string bytes, take(id));
    ASSIGN_OR_RETURN(const Page page, Page::decode(std::move(bytes), database_.location_of(id)));
    for (std::size_t i = 0; i < page.count(); ++i) {
      const Element element = page.at(i);
      if (!page.is_leaf()) {
        todo_.push_back(element.child);
      } else if (element.is_bucket) {
        ASSIGN_OR_RETURN(const Bucket bucket, decode_bucket(element.value, database_.location_of(id)));
        if (bucket.root != 0) todo_.push_back(bucket.root);
      }
    }
    return {};
  }

  raft::Result<void> visit_freelist() {
    const PageId id = database_.meta().freelist;
    ASSIGN_OR_RETURN(const std::string bytes, take(id));
    const PageHeader header = read_page_header(bytes);
    raft::ByteReader free(std::string_view(bytes).substr(kPageHeaderBytes));
    // A longer list begins with its length.
    const std::uint64_t count = header.count == UINT16_MAX ? free.u64() : header.count;
    if (header.type != PageType::kFreelist || count > free.rest().size() / sizeof(PageId)) {
      return corrupt(id, "is not a valid list of free pages");
    }
    for (std::uint64_t i = 0; i < count; ++i) RETURN_IF_ERROR(mark(free.u64()));
    return {};
  }

  const Database& database_;
  std::vector<bool> seen_;
  std::vector<PageId> todo_;
};

}  // namespace

raft::Result<void> check_pages(const Database& database) {
  if (database.meta().pages < 2) {
    return raft::fail(raft::ErrorCode::kCorruption, database.file().name(), "has no pages");
  }
  return PageCheck(database).run();
}

}  // namespace kv::bbolt
