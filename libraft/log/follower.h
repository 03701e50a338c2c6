// Follows the log of a member: returns its committed entries, and later those that are added.
#pragma once

#include <leveldb/env.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/export.h"
#include "libraft/log/recover.h"

namespace raft {

/// Reads the log files to which the member writes, from where the last call has stopped. So a call costs
/// little if the log has not changed, and entries are found even if the member deletes them soon after. Takes
/// no lock and changes nothing: the member can run, start and stop at any time. Thread: one.
///
/// The member stores the commit index with its next write, or after a second. A log without segments is
/// read completely by each call.
class RAFT_EXPORT LogFollower {
 public:
  /// Begins after the entry `after`. `env` is not owned.
  LogFollower(leveldb::Env& env, std::string path, Index after)
      : env_(env), path_(std::move(path)), next_(after.next()) {}

  /// Passes all entries to `visit` that are known to be committed and have not been visited yet, in order. If
  /// the member has deleted some of them before they were read, continues with the next one that it has.
  /// kNotFound if there is no log; kCorruption if it is damaged.
  [[nodiscard]] Result<void> poll(const EntryVisitor& visit);

 private:
  /// The log file of a segment, which may be growing.
  struct File {
    std::uint64_t number = 0;
    std::unique_ptr<leveldb::RandomAccessFile> content;  // can be read even after it was deleted
    std::uint64_t read = 0;                              // the size of the records that were read
  };

  [[nodiscard]] Result<void> read_whole_log(const EntryVisitor& visit);
  [[nodiscard]] Result<std::vector<std::uint64_t>> file_numbers() const;
  [[nodiscard]] Result<std::optional<File>> open_file(std::uint64_t number) const;
  [[nodiscard]] Result<void> read_new_records(const EntryVisitor& visit);
  void add_change(std::string_view key, std::optional<std::string_view> value);
  void add_waiting(Entry entry);
  void visit_committed(const EntryVisitor& visit);

  leveldb::Env& env_;
  const std::string path_;
  Index next_;
  Index commit_;
  std::uint64_t sequence_ = 0;  // of the newest state record that was read
  std::optional<File> file_;
  std::map<Index, Entry> waiting_;  // entries from next_ on that are not known to be committed
  std::size_t waiting_bytes_ = 0;
};

}  // namespace raft
