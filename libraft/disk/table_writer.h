// Writes the files of a database whose rows are sorted already, without opening it.
#pragma once

#include <leveldb/comparator.h>
#include <leveldb/env.h>
#include <leveldb/table_builder.h>
#include <leveldb/write_batch.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "libraft/base/bytes.h"
#include "libraft/base/result.h"
#include "libraft/disk/database.h"
#include "libraft/disk/repair.h"
#include "libraft/export.h"

namespace raft {

/// The tags in LevelDB's version_edit.cc. Tag 8 is no longer used.
enum ManifestTag : std::uint8_t {
  kComparator = 1,
  kLogNumber = 2,
  kNextFileNumber = 3,
  kLastSequence = 4,
  kCompactPointer = 5,
  kDeletedFile = 6,
  kNewFile = 7,
  kPrevLogNumber = 9,
};

/// The order of the entries in a table: by key, and the newest entry of a key first. The last 8 bytes of an
/// entry's key are the number of the write, as a little-endian integer.
class RAFT_EXPORT TableOrder final : public leveldb::Comparator {
 public:
  static constexpr std::size_t kNumberBytes = 8;

  int Compare(const leveldb::Slice& a, const leveldb::Slice& b) const override {
    const std::string_view left = as_view(a);
    const std::string_view right = as_view(b);
    const int order =
        left.substr(0, left.size() - kNumberBytes).compare(right.substr(0, right.size() - kNumberBytes));
    if (order != 0) return order;
    const std::uint64_t left_number = ByteReader(left.substr(left.size() - kNumberBytes)).u64();
    const std::uint64_t right_number = ByteReader(right.substr(right.size() - kNumberBytes)).u64();
    return left_number > right_number ? -1 : left_number < right_number ? 1 : 0;
  }
  const char* Name() const override { return "raft.TableOrder"; }
  void FindShortestSeparator(std::string* /*start*/, const leveldb::Slice& /*limit*/) const override {}
  void FindShortSuccessor(std::string* /*key*/) const override {}
};

/// Writes one table, compressed with Snappy. Thread: one.
class RAFT_EXPORT TableWriter final : private leveldb::WriteBatch::Handler {
 public:
  static Result<std::unique_ptr<TableWriter>> create(leveldb::Env& env, const std::string& path);
  /// Only for create().
  TableWriter(std::unique_ptr<leveldb::WritableFile> file, std::string path);
  ~TableWriter() override;

  /// The keys of all rows must ascend, and the batch must not delete any.
  [[nodiscard]] Result<void> add(const leveldb::WriteBatch& rows);
  /// The size of the file so far.
  [[nodiscard]] std::uint64_t bytes() const { return builder_.FileSize(); }
  /// Makes the table durable. It must have a row.
  [[nodiscard]] Result<TableFile> finish();

 private:
  void Put(const leveldb::Slice& key, const leveldb::Slice& value) override;
  void Delete(const leveldb::Slice& key) override;

  const std::string path_;
  const std::unique_ptr<leveldb::WritableFile> file_;
  TableOrder order_;
  leveldb::TableBuilder builder_;
  std::string first_key_;
  std::string last_key_;  // as it is in the table
  bool is_finished_ = false;
};

/// The tables of manifest_of_tables() have consecutive numbers, after that of the MANIFEST.
inline constexpr std::uint64_t kFirstTableNumber = 2;
/// So many tables with short keys fit into its one record.
inline constexpr std::size_t kManifestTablesMax = 256;

/// Returns MANIFEST-000001 of a database that consists of these tables and an empty log file. They must be in
/// the order of their keys.
RAFT_EXPORT std::string manifest_of_tables(std::span<const TableFile> tables);

}  // namespace raft
