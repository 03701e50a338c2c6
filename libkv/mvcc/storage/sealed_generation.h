// The files of a generation that no longer changes, which one member can copy to another.
#pragma once

#include <leveldb/env.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "libkv/mvcc/storage/catalog.h"
#include "libraft/base/result.h"
#include "libraft/disk/repair.h"

namespace kv {

/// Both members hold one table in memory. It usually has the size of a write buffer.
inline constexpr std::uint64_t kSealedTableBytesMax = 128U << 20U;

struct SealedTable {
  std::uint64_t number = 0;
  raft::TableFile file;
};

struct SealedFiles {
  std::string manifest;
  std::uint64_t log = 0;            ///< the number of the log file, which has no rows
  std::vector<SealedTable> tables;  ///< in the order of their keys

  /// Fails with kCorruption unless the MANIFEST is intact, and names tables of limited size that do not
  /// overlap.
  static raft::Result<SealedFiles> of(std::string manifest, const std::string& where);
  /// Durably adds the other files to the tables in `directory`. Only the last one, CURRENT, makes it a
  /// database, so a tool that reads the files of a running member never finds an incomplete one.
  [[nodiscard]] raft::Result<void> create(leveldb::Env& env, const std::string& directory) const;
};

struct SealedGeneration {
  Generation generation;  ///< frozen()
  SealedFiles files;
  std::shared_ptr<const GenerationUsage> original = nullptr;  ///< of the sender; keeps the files
};

/// Reads up to `bytes` from the beginning of a file. Reuses the memory of `content`.
raft::Result<void> read_table_file(leveldb::Env& env, const std::string& path, std::uint64_t bytes,
                                   std::string& content);

}  // namespace kv
