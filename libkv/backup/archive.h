// Reads and writes the entries in an archive.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "libkv/backup/catalog.h"
#include "libkv/backup/segment.h"
#include "libkv/directory/backup_notes.h"
#include "libraft/base/descriptor.h"
#include "libraft/base/result.h"

namespace kv::backup {

/// Identifies an entry by all of its fields.
KV_EXPORT Mark mark_of(const raft::Entry& entry);

/// Receives the entries. Returns whether to continue.
using ArchiveVisitor = std::function<bool(const raft::Entry&)>;

struct ArchiveContent {
  raft::Index last;  ///< the last entry that was visited; the one before the first if there was none
  /// The first entry after a gap, if there is one. The entries from `last` to this one are missing.
  std::optional<raft::Index> after_gap;
  std::vector<std::string> damage;  ///< what is damaged, with the file
  raft::Index damaged_until;        ///< the highest entry that is known to be in a damaged place

  /// Whether entries after `last` are lost. Damage does not count if other segments have the entries.
  [[nodiscard]] bool is_incomplete() const { return after_gap || damaged_until > last; }
};

struct StoredSegment {
  SegmentId id;
  std::string path;
};

struct ArchiveFiles {
  std::vector<StoredSegment> segments;      ///< in ascending order
  std::vector<Confirmation> confirmations;  ///< their entries are in these segments, unless those are lost
  std::vector<ClockFault> clock_faults;
};
/// Lists the files of all clusters. `directory` can also be several, separated by commas. Errors: kNotFound,
/// kIo.
KV_EXPORT raft::Result<ArchiveFiles> list_archive(const std::string& directory);
/// Returns the file in which a member records up to when the archive is complete.
KV_EXPORT std::string confirmation_path(const std::string& directory, std::uint64_t cluster,
                                        std::uint64_t member);
/// Records a fault in an archive or a data directory, or extends the one that was seen at the same time.
KV_EXPORT raft::Result<void> note_clock_fault(const std::string& directory, const ClockFault& fault);
/// Returns the clusters that have segments, ordered by the time of their first entries.
KV_EXPORT std::vector<std::uint64_t> histories_in(const std::string& directory);

struct FileState {
  std::uint64_t bytes = 0;
  Time written;  ///< in milliseconds since 1970

  bool operator==(const FileState&) const = default;
};
/// Returns zeros if there is no such file.
KV_EXPORT FileState file_state(const std::string& path);

struct ScannedSegment {
  FileState state;  ///< before it was read
  std::vector<Piece> pieces;
  std::vector<std::string> damage;
};
/// Verifies the checksums of a segment. Fails like Archive::read().
KV_EXPORT raft::Result<ScannedSegment> scan_segment(const StoredSegment& segment);
/// Returns nothing if the segment does not have this entry intact.
KV_EXPORT std::optional<Mark> mark_in(const StoredSegment& segment, raft::Index index);

/// The segments of one cluster in a directory, as they were when it was opened. Processes may continue to
/// write to them. Thread: one.
class KV_EXPORT Archive {
 public:
  /// If `cluster` is not given, the archive must contain only one. kNotFound if the directory has no segments
  /// of the cluster, kMismatch if there are several clusters.
  static raft::Result<Archive> open(const std::string& directory,
                                    std::optional<std::uint64_t> cluster = std::nullopt);

  [[nodiscard]] const std::vector<StoredSegment>& segments() const { return files_.segments; }
  [[nodiscard]] const std::vector<Confirmation>& confirmations() const { return files_.confirmations; }
  [[nodiscard]] const std::vector<ClockFault>& clock_faults() const { return files_.clock_faults; }

  /// Passes the entries after `after` to `visit`, in order, up to the end or to a gap. Fails with kIo,
  /// kMismatch if a segment has a newer format, or kCorruption if two segments contradict each other.
  [[nodiscard]] raft::Result<ArchiveContent> read(raft::Index after, const ArchiveVisitor& visit) const;
  /// Returns the intact entries: at least those after `after`, and the newest ones.
  [[nodiscard]] raft::Result<std::vector<Piece>> pieces(raft::Index after) const;
  /// Returns nothing if the entry cannot be read.
  [[nodiscard]] std::optional<Mark> mark_at(raft::Index index) const;

 private:
  explicit Archive(ArchiveFiles files) : files_(std::move(files)) {}

  ArchiveFiles files_;  // with at least one segment
};

/// Writes the entries of one member. Creates its own segments, and never changes those of others. Thread:
/// one.
class KV_EXPORT ArchiveWriter {
 public:
  /// `directory` must exist.
  ArchiveWriter(std::string directory, std::uint64_t cluster, std::uint64_t member)
      : directory_(std::move(directory)), cluster_(cluster), member_(member) {}

  /// Writes a run of consecutive entries. It is durable when the function returns. After an error, which may
  /// be temporary, write the same entries again: a new segment then begins with them. Errors: kNoSpace, kIo,
  /// and kAlreadyExists if another process is writing the same segment.
  [[nodiscard]] raft::Result<void> write(std::span<const raft::Entry> entries);

 private:
  [[nodiscard]] raft::Result<void> open_segment(raft::Index first);
  [[nodiscard]] raft::Result<void> append(std::string_view bytes);

  const std::string directory_;
  const std::uint64_t cluster_;
  const std::uint64_t member_;
  SegmentId segment_;
  raft::Descriptor file_;
  std::uint64_t size_ = 0;
  std::uint64_t runs_ = 0;
  raft::Index next_;  // the entry that continues the segment
};

}  // namespace kv::backup
