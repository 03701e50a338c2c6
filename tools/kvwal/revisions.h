// Finds out which revisions the commands in a log have created.
#pragma once

#include <leveldb/env.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libkv/mvcc/database_snapshot.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/storage/database.h"
#include "tools/kvwal/selection.h"

namespace tools::kvwal {

/// What a command has done, as far as it is known.
struct Effect {
  std::optional<std::int64_t> revision;  ///< that it has created
  bool nothing = false;                  ///< it has changed no key
  std::optional<bool> succeeded;         ///< of a transaction: whether its comparisons succeeded
  std::vector<std::string> deleted;      ///< the keys that it has deleted in `revision`
};

/// The database of a member contains the history of the keys, and the time of the entry that made each
/// change. So a command has created the next revision with its time, unless this one consists of other
/// changes. Nothing is known of entries that the member has not applied yet, and of compacted revisions.
class RevisionFinder {
 public:
  /// Opens the newest database in `states`, which belongs to a log that begins after `log_base`. Returns null
  /// if there is none, or if it cannot be read.
  static std::unique_ptr<RevisionFinder> open(const std::string& states, raft::Index log_base);
  RevisionFinder(std::unique_ptr<leveldb::Env> env, std::unique_ptr<kv::Database> database,
                 const kv::EndMark& mark);

  /// Has to be called for every entry of the log, in order.
  Effect find(const LogEntry& entry);

 private:
  struct Change {
    std::string key;
    std::string value;
    bool deleted = false;
  };
  /// All changes of one revision.
  struct Group {
    std::int64_t revision = 0;
    std::uint64_t time = 0;
    std::vector<Change> changes;
  };
  struct Matcher;

  void seek(std::uint64_t time);
  [[nodiscard]] std::uint64_t time_of(std::int64_t revision);
  void read_next();

  const std::unique_ptr<leveldb::Env> env_;
  const std::unique_ptr<kv::Database> database_;
  const kv::EndMark mark_;
  const std::unique_ptr<kv::DatabaseSnapshot> rows_;
  std::optional<Group> next_;  // the oldest revision that belongs to no entry yet; empty at the end
  bool began_ = false;
};

}  // namespace tools::kvwal
