// Reads a bbolt database: the format of etcd's data and snapshots.
//
//     ASSIGN_OR_RETURN(const auto database, bbolt::open_database(path));
//     RETURN_IF_ERROR(for_each(database, "key", [](auto key, auto value) { return use(key, value); }));
//
// No byte of the file is trusted: damaged and malicious files lead to errors, which name the page. A page has
// no checksum, though, so changed keys and values are not detected.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/etcd/bbolt/format.h"
#include "libkv/export.h"
#include "libraft/base/result.h"

namespace kv::bbolt {

/// Bytes that can be read at any position. The functions are thread-safe.
class RandomAccessBytes {
 public:
  virtual ~RandomAccessBytes() = default;

  [[nodiscard]] virtual std::uint64_t size() const = 0;
  /// Returns exactly `count` bytes. The caller has to check that they are within size().
  [[nodiscard]] virtual raft::Result<std::string> read(std::uint64_t offset, std::size_t count) const = 0;
  /// The name for error messages.
  [[nodiscard]] virtual const std::string& name() const = 0;
};

enum class Access : std::uint8_t {
  kLocked,  ///< while the file is open, bbolt does not open it for writing
  kBusy,    ///< a process may be writing to the file, so what is read may be inconsistent
};

/// Opens a regular file for reading. Fails with kNotFound if it does not exist, with kInvalidArgument if it
/// is not a regular file, with kUnavailable if it cannot be locked because a process like etcd has opened it
/// for writing, and with kIo for all other errors.
KV_EXPORT raft::Result<std::unique_ptr<RandomAccessBytes>> open_file(const std::string& path,
                                                                     Access access = Access::kLocked);

/// The largest page with its overflow pages that is read into memory. bbolt puts entries that together exceed
/// a page in one such page, if they are few.
inline constexpr std::uint64_t kLoadedPageBytesMax = 512U << 20U;

/// Where the entries of a bucket are.
struct Bucket {
  PageId root = 0;          ///< 0: the bucket consists of `inline_page`
  std::string inline_page;  ///< small buckets are stored within the page of the bucket that contains them
};

/// Thread: any.
class KV_EXPORT Database {
 public:
  /// Reads the meta pages. Fails with kCorruption if the file is not a database or is truncated, and with
  /// kMismatch if its format has another version.
  static raft::Result<Database> open(std::unique_ptr<RandomAccessBytes> file);

  [[nodiscard]] const Meta& meta() const { return meta_; }
  [[nodiscard]] const RandomAccessBytes& file() const { return *file_; }

  /// The bucket that contains all others.
  [[nodiscard]] Bucket root() const { return {.root = meta_.root, .inline_page = {}}; }
  /// Returns the bucket `name` in the root bucket; nothing if there is none.
  [[nodiscard]] raft::Result<std::optional<Bucket>> find(std::string_view name) const;
  /// Returns the last key of a bucket; nothing if it is empty.
  [[nodiscard]] raft::Result<std::optional<std::string>> last_key(const Bucket& bucket) const;

  /// Reads a branch or leaf page.
  [[nodiscard]] raft::Result<Page> load(PageId id) const;
  /// Reads a page of any type with its overflow pages.
  [[nodiscard]] raft::Result<std::string> load_bytes(PageId id) const;
  [[nodiscard]] raft::Result<Page> load_root(const Bucket& bucket) const;
  /// The location of a page, for error messages.
  [[nodiscard]] std::string location_of(PageId id) const;

 private:
  Database(std::unique_ptr<RandomAccessBytes> file, const Meta& meta) : file_(std::move(file)), meta_(meta) {}

  std::unique_ptr<RandomAccessBytes> file_;
  Meta meta_;
};

/// Whether the file begins like a database, although it may be truncated or damaged.
KV_EXPORT bool has_meta_page(const RandomAccessBytes& file);

/// Fails like open_file() and Database::open().
raft::Result<Database> open_database(const std::string& path, Access access = Access::kLocked);

/// Decodes the value of an entry that is a bucket. `where` is the location for the error.
raft::Result<Bucket> decode_bucket(std::string_view value, const std::string& where);

/// Reads the entries of a bucket in the order of their keys. Holds one page for each level of the tree in
/// memory. Thread: one.
class KV_EXPORT Cursor {
 public:
  /// `database` has to outlive the cursor.
  Cursor(const Database& database, Bucket bucket) : database_(database), bucket_(std::move(bucket)) {}

  /// Moves to the next entry, at first to the first one. Returns false if there are no more. Fails with
  /// kCorruption if the keys are not in ascending order, or if the pages refer to each other in a circle.
  [[nodiscard]] raft::Result<bool> next();
  /// The current entry, which is valid until next() is called.
  [[nodiscard]] const Element& entry() const { return entry_; }

 private:
  struct Level {
    PageId id = 0;
    Page page;
    std::size_t next = 0;
  };

  [[nodiscard]] raft::Result<void> enter(PageId id);

  const Database& database_;
  const Bucket bucket_;
  bool started_ = false;
  std::vector<Level> path_;  // from the root to the current page
  std::uint64_t pages_ = 0;  // that were read
  Element entry_;
  std::string last_key_;
};

/// Calls `visit(key, value)` for all entries of a bucket, until it returns an error.
raft::Result<void> for_each(const Database& database, Bucket bucket, const auto& visit) {
  for (Cursor cursor(database, std::move(bucket));;) {
    ASSIGN_OR_RETURN(const bool more, cursor.next());
    if (!more) return {};
    RETURN_IF_ERROR(visit(cursor.entry().key, cursor.entry().value));
  }
}
/// The same for the bucket `name`, if it exists.
raft::Result<void> for_each(const Database& database, std::string_view name, const auto& visit) {
  ASSIGN_OR_RETURN(auto bucket, database.find(name));
  return bucket ? for_each(database, std::move(*bucket), visit) : raft::Result<void>();
}

/// Reads all pages. Fails with kCorruption if a page is used twice, or is neither used nor free. `bbolt
/// check` and `etcdutl snapshot status` make the same check. Needs one bit of memory for each page.
KV_EXPORT raft::Result<void> check_pages(const Database& database);

}  // namespace kv::bbolt
