// Where each entry of a Raft log is: in the log file of a segment, or in the root database. LevelDB would
// replay a closed segment to read from it, so entries are read from their places in its file instead.
#pragma once

#include <cstdint>
#include <deque>
#include <limits>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/types.h"
#include "libraft/disk/log_format.h"
#include "libraft/log/record.h"

namespace leveldb {
class DB;
class RandomAccessFile;
}  // namespace leveldb

namespace raft {

/// Threads: one thread makes changes; const methods may be called by any thread.
class LogFiles {
 public:
  using Content = std::shared_ptr<const leveldb::RandomAccessFile>;  // shared with reads that are in progress
  /// Places in larger files cannot be stored.
  static constexpr std::uint64_t kFileBytesMax = std::numeric_limits<std::uint32_t>::max();

  /// Adds a segment, to which all later entries belong. For the root database, `content` is null, and only
  /// the number of places matters.
  void begin_file(std::uint64_t number, Content content);
  /// Reads the entries of the root database from `database`, which is not owned. No read may be in progress.
  void use_root(leveldb::DB* database) { root_ = database; }
  /// Adds the entries from `first` on, whose records are at `places` in the newest file. Existing ones with
  /// the same or a higher index are removed.
  void add(Index first, std::span<const RecordPart> places);
  /// Removes the entries from `first` on.
  void remove_from(Index first);
  /// Removes the segments without an entry after `base`, and returns their numbers. The newest one always
  /// remains, and with `only_oldest`, so do all after the first that remains.
  std::vector<std::uint64_t> remove_files(Index base, bool only_oldest);

  /// The numbers of all segments, in ascending order.
  [[nodiscard]] std::vector<std::uint64_t> numbers() const;
  /// Returns the first entry at or after `index`, in `segment` if that is given.
  [[nodiscard]] std::optional<Index> find(Index index, std::optional<std::uint64_t> segment = {}) const;
  /// Reads and decodes the entries from `first` to `last`, but stops earlier after about `bytes_max` bytes,
  /// or at the end of a file. Returns at least one entry. kCorruption, with the entry as location, if one is
  /// damaged or missing.
  [[nodiscard]] Result<std::vector<EntryRecord>> read(Index first, Index last, std::size_t bytes_max) const;

 private:
  /// Where an entry is in its file.
  struct Place {
    std::uint32_t offset = 0;
    std::uint32_t bytes = 0;
  };
  /// Entries without gaps in one file.
  struct Run {
    std::uint64_t file = 0;
    Content content;
    Index first;
    std::vector<Place> places;

    [[nodiscard]] Index end() const { return first + places.size(); }
  };

  [[nodiscard]] Result<std::vector<EntryRecord>> read_root(Index first, Index last,
                                                           std::size_t bytes_max) const;

  leveldb::DB* root_ = nullptr;
  mutable std::mutex mutex_;  // guards the following member
  std::deque<Run> runs_;      // ascending by file and by index; each file has at least one
};

}  // namespace raft
