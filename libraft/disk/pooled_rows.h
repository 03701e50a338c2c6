// Reads the rows of a database that uses the Env of make_pooled_env(), with less work than LevelDB needs.
//
// LevelDB reads each block of a table with a system call, and computes its CRC in software unless it was
// built with an optional library. So here LevelDB is told not to verify blocks, and the Env verifies them
// instead, with the CPU's instruction. A block that follows the previous one is read together with the next
// ones. The Env also has other readers, so it only does this while the calling thread is in a function of
// this class.
#pragma once

#include <leveldb/db.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "libraft/export.h"

namespace raft {

/// Has the same results as an iterator with scan_options(), also for damaged tables. Thread: one.
class RAFT_EXPORT PooledRows {
 public:
  /// If the database does not use that Env, `is_pooled` must be false. LevelDB then does all the work.
  PooledRows(leveldb::DB& database, bool is_pooled);

  /// Like DB::Get() with scan_options().
  static leveldb::Status get(leveldb::DB& database, bool is_pooled, std::string_view key, std::string& value);

  void seek(std::string_view key);
  void next();
  [[nodiscard]] const leveldb::Iterator& row() const { return *rows_; }

  /// What was read last.
  struct Window {
    std::uint64_t file = 0;  ///< its ID in the pool
    std::uint64_t next = 0;  ///< the offset after the last block
    std::string ahead;       ///< ends with the bytes from there on, as far as they were read
    std::size_t used = 0;    ///< the bytes of `ahead` before them
  };

 private:
  const std::unique_ptr<leveldb::Iterator> rows_;
  Window window_;
};

}  // namespace raft
