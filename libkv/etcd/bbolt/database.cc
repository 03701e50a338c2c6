#include "libkv/etcd/bbolt/database.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <bit>
#include <cerrno>
#include <cstring>
#include <vector>

#include "libraft/base/bytes.h"
#include "libraft/base/descriptor.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/system_error.h"

namespace kv::bbolt {
namespace {

using raft::ErrorCode;

/// Reads with pread() and not through a mapping, because a file that is truncated meanwhile must not end the
/// process.
class File final : public RandomAccessBytes {
 public:
  File(raft::Descriptor fd, std::uint64_t size, std::string path)
      : fd_(std::move(fd)), size_(size), path_(std::move(path)) {}

  [[nodiscard]] std::uint64_t size() const override { return size_; }
  [[nodiscard]] raft::Result<std::string> read(std::uint64_t offset, std::size_t count) const override {
    ASSIGN_OR_RETURN(std::string bytes, raft::read_at(*fd_, offset, count, path_));
    if (bytes.size() < count) return raft::fail(ErrorCode::kIo, path_, "was truncated while it was read");
    return bytes;
  }
  [[nodiscard]] const std::string& name() const override { return path_; }

 private:
  const raft::Descriptor fd_;
  const std::uint64_t size_;
  const std::string path_;
};

/// Every branch page has at least two children, so no tree that fits on a disk is deeper.
constexpr std::size_t kDepthMax = 64;

/// Reads the meta page at `offset`.
raft::Result<Meta> read_meta(const RandomAccessBytes& file, std::uint64_t offset) {
  constexpr std::size_t kBytes = kPageHeaderBytes + kMetaBytes;
  if (file.size() < offset + kBytes) return corrupt(file.name(), "is too short for a bbolt database");
  ASSIGN_OR_RETURN(const std::string bytes, file.read(offset, kBytes));
  return decode_meta_page(bytes);
}

/// There are two meta pages, which transactions write alternately. If a crash has damaged one, the other one
/// describes the database before the last transaction. The second one is at the end of the first page, whose
/// size is only known from a meta page.
raft::Result<Meta> newest_meta(const RandomAccessBytes& file) {
  auto newest = read_meta(file, 0);
  if (!newest && newest.error().code != ErrorCode::kCorruption) return newest;
  for (std::size_t offset = kPageBytesMin; offset <= kPageBytesMax; offset *= 2) {
    if (newest && newest->page_bytes != offset) continue;
    const auto second = read_meta(file, offset);
    if (!second || second->page_bytes != offset) continue;
    if (!newest || second->transaction > newest->transaction) newest = *second;
  }
  if (!newest) return corrupt(file.name(), "is not a bbolt database, or both of its meta pages are damaged");
  return newest;
}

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
    for (const Element& element : page.elements()) {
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

raft::Result<std::unique_ptr<RandomAccessBytes>> open_file(const std::string& path, Access access) {
  // O_NONBLOCK, so that it does not wait for the writer of a pipe.
  raft::Descriptor fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!fd) {
    return raft::fail(errno == ENOENT ? ErrorCode::kNotFound : ErrorCode::kIo, path, std::strerror(errno),
                      raft::cause_of(errno));
  }
  struct stat found{};
  const bool is_file = ::fstat(*fd, &found) == 0 && S_ISREG(found.st_mode);
  // A process that has a database open for writing holds a lock on it.
  if (is_file && access == Access::kLocked && ::flock(*fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return raft::fail(ErrorCode::kUnavailable, path, "is in use by another process");
  }
  if (!is_file) return raft::fail(ErrorCode::kInvalidArgument, path, "is not a regular file");
  return std::make_unique<File>(std::move(fd), static_cast<std::uint64_t>(found.st_size), path);
}

bool has_meta_page(const RandomAccessBytes& file) {
  return newest_meta(file).has_value();
}

raft::Result<Database> open_database(const std::string& path, Access access) {
  ASSIGN_OR_RETURN(auto file, open_file(path, access));
  return Database::open(std::move(file));
}

raft::Result<Database> Database::open(std::unique_ptr<RandomAccessBytes> file) {
  auto meta = newest_meta(*file);
  if (!meta) return raft::fail(meta.error().code, file->name(), meta.error().what, meta.error().cause);
  const std::uint64_t page_bytes = meta->page_bytes;
  if (page_bytes < kPageBytesMin || page_bytes > kPageBytesMax || !std::has_single_bit(page_bytes)) {
    return corrupt(file->name(), "has pages of " + std::to_string(page_bytes) + " bytes");
  }
  if (meta->pages > file->size() / page_bytes) {
    return corrupt(file->name(), "is truncated: it should have " + std::to_string(meta->pages) +
                                     " pages of " + std::to_string(page_bytes) + " bytes, but has only " +
                                     std::to_string(file->size()) + " bytes");
  }
  return Database(std::move(file), *meta);
}

raft::Result<std::optional<Bucket>> Database::find(std::string_view name) const {
  Cursor cursor(*this, root());
  for (;;) {
    ASSIGN_OR_RETURN(const bool found, cursor.next());
    if (!found) return std::optional<Bucket>();
    if (cursor.entry().key != name || !cursor.entry().is_bucket) continue;
    ASSIGN_OR_RETURN(Bucket bucket, decode_bucket(cursor.entry().value, file_->name()));
    return std::optional(std::move(bucket));
  }
}

raft::Result<std::optional<std::string>> Database::last_key(const Bucket& bucket) const {
  auto page = load_root(bucket);
  PageId id = bucket.root;
  for (std::size_t depth = 0; page && depth < kDepthMax; ++depth) {
    if (page->elements().empty()) return std::optional<std::string>();
    const Element last = page->elements().back();
    if (page->is_leaf()) return std::optional(std::string(last.key));
    id = last.child;
    page = load(id);
  }
  if (!page) return raft::fail(std::move(page.error()));
  return corrupt(location_of(id), "its pages refer to each other in a circle");
}

raft::Result<Page> Database::load(PageId id) const {
  ASSIGN_OR_RETURN(std::string bytes, load_bytes(id));
  return Page::decode(std::move(bytes), location_of(id));
}

raft::Result<Page> Database::load_root(const Bucket& bucket) const {
  if (bucket.root != 0) return load(bucket.root);
  return Page::decode(bucket.inline_page, file_->name() + ": a bucket within a page");
}

raft::Result<std::string> Database::load_bytes(PageId id) const {
  // Pages 0 and 1 are the meta pages.
  if (id < 2 || id >= meta_.pages) return corrupt(location_of(id), "is referred to, but does not exist");
  ASSIGN_OR_RETURN(std::string bytes, file_->read(id * meta_.page_bytes, meta_.page_bytes));
  const PageHeader header = read_page_header(bytes);
  if (header.id != id) {
    return corrupt(location_of(id), "contains the number of page " + std::to_string(header.id));
  }
  if (header.overflow == 0) return bytes;
  if (header.overflow >= meta_.pages - id) {
    return corrupt(location_of(id), "continues after the end of the database");
  }
  const std::uint64_t more = std::uint64_t{header.overflow} * meta_.page_bytes;
  if (more > kLoadedPageBytesMax) {
    return raft::fail(ErrorCode::kLimit, location_of(id),
                      "has " + std::to_string(more) + " bytes; this program reads pages of up to " +
                          std::to_string(kLoadedPageBytesMax));
  }
  ASSIGN_OR_RETURN(const std::string rest, file_->read((id + 1) * meta_.page_bytes, more));
  return bytes += rest;
}

std::string Database::location_of(PageId id) const {
  return file_->name() + ": page " + std::to_string(id);
}

raft::Result<Bucket> decode_bucket(std::string_view value, const std::string& where) {
  if (value.size() < kBucketBytes) return corrupt(where, "a bucket has a value that is too short");
  const PageId root = raft::ByteReader(value).u64();
  return Bucket{.root = root, .inline_page = root == 0 ? std::string(value.substr(kBucketBytes)) : ""};
}

raft::Result<bool> Cursor::next() {
  if (!std::exchange(started_, true)) {
    ASSIGN_OR_RETURN(Page root, database_.load_root(bucket_));
    path_.push_back({.id = bucket_.root, .page = std::move(root)});
  }
  while (!path_.empty()) {
    Level& level = path_.back();
    if (level.next == level.page.elements().size()) {
      path_.pop_back();
      continue;
    }
    entry_ = level.page.elements()[level.next++];
    if (!level.page.is_leaf()) {
      RETURN_IF_ERROR(enter(entry_.child));
      continue;
    }
    if (entry_.key <= last_key_) {
      const std::string where = level.id == 0 ? database_.file().name() : database_.location_of(level.id);
      return corrupt(where, "the keys of a bucket are not in ascending order");
    }
    last_key_ = entry_.key;
    return true;
  }
  return false;
}

raft::Result<void> Cursor::enter(PageId id) {
  if (path_.size() == kDepthMax || ++pages_ > database_.meta().pages) {
    return corrupt(database_.location_of(id), "its pages refer to each other in a circle");
  }
  ASSIGN_OR_RETURN(Page page, database_.load(id));
  path_.push_back({.id = id, .page = std::move(page)});
  return {};
}

raft::Result<void> check_pages(const Database& database) {
  if (database.meta().pages < 2) return corrupt(database.file().name(), "has no pages");
  return PageCheck(database).run();
}

}  // namespace kv::bbolt
