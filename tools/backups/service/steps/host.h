// All that the steps of the backup service can observe and do (../README.md). The real system implements
// this, and so does the simulator. Times are in milliseconds since 1970.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/backup/archive.h"
#include "libkv/backup/report.h"
#include "libraft/core/membership.h"
#include "tools/backups/notes.h"
#include "tools/backups/remote.h"
#include "tools/backups/service/steps/runner.h"
#include "tools/common/cli/outcome.h"

namespace tools {

using BackupSettings = kv::backup::Settings;
/// The device and the inode; zeros if there is no such file.
using FileId = std::pair<std::uint64_t, std::uint64_t>;

/// The committed entries of a member, which may be running. Thread: one.
class SourceLog {
 public:
  virtual ~SourceLog() = default;

  /// The index and the term of the entry before the first one, when the log was opened.
  [[nodiscard]] virtual kv::backup::Mark first_base() const = 0;
  /// The entry before the first one at this moment. Reads the whole log.
  virtual Outcome<raft::Index> read_base() = 0;
  /// Like raft::LogFollower::poll().
  virtual Outcome<void> poll(const std::function<void(const raft::Entry&)>& visit) = 0;
};

/// The data directory of the member that is backed up. Thread: any.
class SourceMember {
 public:
  virtual ~SourceMember() = default;

  virtual Outcome<raft::Identity> identity() = 0;
  /// Where its notes are. A migration changes this, and the place of the log.
  virtual std::string home() = 0;
  /// `path` is empty for the place where the member last had its log.
  virtual Outcome<std::unique_ptr<SourceLog>> open_log(const std::string& path) = 0;
  virtual std::vector<kv::backup::ClockFault> clock_faults() = 0;
  /// Adds a verified backup to a directory.
  virtual Outcome<void> save_to(const std::string& directory) = 0;

  /// See tools/backups/confirmation.h.
  virtual Outcome<void> ask_for_confirmation() = 0;
  virtual std::optional<kv::Confirmation> last_confirmation() = 0;
  virtual Outcome<kv::Confirmation> confirm(std::chrono::milliseconds start_limit,
                                            std::chrono::milliseconds limit) = 0;

  virtual Outcome<void> write_report(std::uint64_t archive, const kv::ArchiverReport& report) = 0;
  virtual kv::ArchiverReports reports(std::uint64_t cluster) = 0;
  virtual std::optional<kv::backup::ServiceRecord> service_record() = 0;
};

/// Entries of an archive in a temporary file, which is deleted together with this object.
struct PackedPiece {
  std::optional<kv::backup::EntryHash> before;  ///< of the entry before them
  kv::backup::Time begin;                       ///< the time of the first one
  kv::backup::Mark last;
  std::uint64_t bytes = 0;
  std::string path;
  std::shared_ptr<void> owner;
};

/// The files of one cluster in an archive. Thread: one.
class ClusterArchive {
 public:
  struct Survey {
    std::vector<kv::backup::StoredSegment> segments;  ///< in ascending order
    std::vector<kv::backup::Piece> pieces;            ///< like kv::backup::Archive::pieces()
  };
  /// Whether a piece can have `next`, after entries with so many bytes of which `previous` is the last.
  using Continues = std::function<bool(const raft::Entry& previous, const raft::Entry& next, std::uint64_t)>;

  virtual ~ClusterArchive() = default;

  /// These four functions act on the whole directory, which may also have other clusters.
  virtual Outcome<void> create() = 0;
  virtual Outcome<void> check_access() = 0;
  virtual FileId directory_id() = 0;
  virtual std::vector<std::uint64_t> clusters() = 0;

  virtual Outcome<Survey> survey(raft::Index after) = 0;
  /// Returns nothing if the entry cannot be read.
  virtual std::optional<kv::backup::Mark> mark_at(raft::Index index) = 0;
  /// Copies the beginning of `range` to the directory `work`. Fails if its first entry cannot be read.
  virtual Outcome<PackedPiece> pack(const kv::backup::IndexSet::Range& range, const Continues& continues,
                                    const std::string& work) = 0;
  /// The entries are durable when this returns. `member` must be the same in all calls.
  virtual Outcome<void> append(std::uint64_t member, std::span<const raft::Entry> run) = 0;
  /// The next entries begin a new file.
  virtual void end_segment() = 0;

  /// `number` tells apart the notes: it is a member, or the time of a confirmation that is kept.
  virtual std::optional<kv::Confirmation> confirmation(std::uint64_t number) = 0;
  virtual Outcome<void> write_confirmation(std::uint64_t number, const kv::Confirmation& confirmed) = 0;
  virtual Outcome<void> write_clock_fault(const kv::backup::ClockFault& fault) = 0;
};

/// A directory of backups; see kv::backup::BackupDirectory. Thread: any, but one for read() and
/// forget_segments().
class BackupFolder {
 public:
  virtual ~BackupFolder() = default;

  /// See inspect_backup(), archived_time() and Backups::note_damage() in tools/backups/backups.h.
  virtual Outcome<void> inspect(kv::backup::Backup& backup) = 0;
  virtual std::optional<kv::backup::Time> archived_time(const kv::backup::Backup& backup) = 0;
  virtual void note_damage(const std::string& subject) = 0;

  virtual std::string root() = 0;
  virtual std::string archive() = 0;
  /// Returns the mount point. Fails like check_in_place().
  virtual Outcome<std::string> check_mount(const std::string& last_mount) = 0;
  /// Creates the directory and its archive, and checks that both can be written.
  virtual Outcome<void> create() = 0;

  virtual kv::backup::History current(std::uint64_t cluster) = 0;
  virtual bool is_half_set_aside(const kv::backup::History& history) = 0;
  virtual Outcome<void> set_aside(const kv::backup::History& history) = 0;

  virtual kv::backup::Catalog read_backups() = 0;
  virtual Outcome<kv::backup::Catalog> read() = 0;
  /// Makes the next read() verify all segments again.
  virtual void forget_segments() = 0;
  /// Like read(), but reads unchanged segments too, and notes damage.
  virtual Outcome<kv::backup::Catalog> examine() = 0;
  /// Deletes the temporary files of processes that have ended.
  virtual void remove_leftovers(const kv::backup::Catalog& catalog) = 0;
  virtual Outcome<void> remove(const std::string& path) = 0;
};

/// A remote; see Remote. Each object stores a file under another name. Thread: any.
class RemoteCopy {
 public:
  /// A file is only kPlausible if its checksum is not known, because somebody else has sent it.
  enum class Verdict : std::uint8_t { kGone, kIntact, kPlausible, kDamaged };
  struct Checked {
    Verdict verdict = Verdict::kGone;
    std::uint64_t bytes = 0;
  };

  virtual ~RemoteCopy() = default;

  virtual std::string place() = 0;
  /// For a remote that is a directory. Returns the mount point, or fails like check_mounted().
  virtual Outcome<std::string> check_mount(const std::string& last_mount) = 0;
  virtual Outcome<kv::backup::Catalog> list() = 0;
  virtual Outcome<bool> has_all(const std::vector<std::string>& names) = 0;
  /// Downloads files, and compares them with what was sent. Thread: one.
  virtual Outcome<std::vector<Checked>> check(const std::vector<std::string>& names) = 0;

  /// These return the name of the new file, which begins with `stem`.
  virtual Outcome<std::string> send_backup(const std::string& path, const std::string& stem,
                                           const Recipients& recipients) = 0;
  virtual Outcome<std::string> send_piece(const PackedPiece& piece, const std::string& stem,
                                          const Recipients& recipients) = 0;
  virtual Outcome<std::string> send_marker(std::string_view text, const std::string& stem,
                                           const Recipients& recipients) = 0;
  virtual Outcome<void> remove(const std::vector<std::string>& names) = 0;
};

/// The work directory of an uploader. Of the members that share it, one at a time has its lock. Thread: one.
class UploadTurn {
 public:
  virtual ~UploadTurn() = default;

  /// Creates and locks the directory, also again after it was deleted. False: another process has it.
  virtual Outcome<bool> take() = 0;
  virtual bool is_taken() = 0;
  /// Deletes what earlier uploaders have left. The caller must have the lock.
  virtual void remove_leftovers() = 0;
};

/// Thread: any.
class BackupHost : public Runner {
 public:
  /// These only make objects, and cannot fail. `root` is that of a directory of backups, and `work` the
  /// directory in it that upload_directory() names.
  virtual std::unique_ptr<SourceMember> member(const std::string& data_dir) = 0;
  virtual std::unique_ptr<BackupFolder> folder(const std::string& path) = 0;
  virtual std::unique_ptr<ClusterArchive> archive(const std::string& path, std::uint64_t cluster) = 0;
  virtual std::unique_ptr<RemoteCopy> remote(const std::string& place, const std::string& root) = 0;
  virtual std::unique_ptr<UploadTurn> upload_turn(const std::string& work) = 0;
  virtual NoteFiles& notes() = 0;
  virtual std::uint64_t random_number() = 0;

  /// See Recipients::read().
  virtual Outcome<Recipients> read_keys(const std::string& list) = 0;
  virtual Outcome<void> try_keys(const Recipients& recipients) = 0;

  /// Each prints a line to standard error.
  virtual void inform(const std::string& text) = 0;
  virtual void warn(const std::string& text) = 0;
  /// Prints at most one warning a minute for each topic.
  virtual void warn_rarely(const std::string& topic, const std::string& text) = 0;
  virtual void warn_hourly(const std::string& text) = 0;
  /// Prints a line to standard output.
  virtual void print_result(const std::string& text) = 0;
};

/// Connects a step that runs for ever with whoever has started it.
struct Supervision {
  /// Returns the settings that name the remote; nothing if every remote counts.
  std::function<std::optional<BackupSettings>()> settings;
  /// Called before each round. The step ends with its failure.
  std::function<Outcome<void>()> may_run;
  /// Called after each round, with a failure after which the step goes on.
  std::function<void(const Outcome<void>&)> finished_round;
  /// Whether the process is about to end, so that the step should not wait for its interval.
  std::function<bool()> is_stopping = [] { return false; };
};

}  // namespace tools
