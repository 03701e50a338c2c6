// Makes a backup when an archive cannot be restored without a new one: at first, after a gap, after a
// restore, and when files have been deleted or damaged.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "tools/backups/service/steps/host.h"

namespace tools {

struct ArchivePlaces {
  std::string data_dir;
  std::string archive;
  std::uint64_t cluster = 0;
};

/// Saves a backup, unless there is one from which the archive continues to entry `last`.
Outcome<void> ensure_base_backup(BackupHost& host, const ArchivePlaces& places, raft::Index last);

/// Saves such backups in the background, so that the archiver goes on. Thread: one.
class BaseBackups {
 public:
  BaseBackups(BackupHost& host, ArchivePlaces places) : host_(host), places_(std::move(places)) {}

  /// `last` is the newest entry in `archive`, and `gaps` the number of gaps so far. Returns whether the
  /// newest entries are known to be restorable.
  bool poll(ClusterArchive& archive, raft::Index last, std::size_t gaps);
  [[nodiscard]] const Outcome<void>& last_attempt() const { return last_attempt_; }

 private:
  /// Whether a file was deleted, overwritten or found to be damaged since the last call.
  bool has_lost_files();
  /// A disk changes neither the size nor the time of a file that it damages. So this keeps reading back what
  /// the entry `last` is restored from. Returns whether that has failed since the last call.
  bool has_read_damage(raft::Index last);

  BackupHost& host_;
  const ArchivePlaces places_;
  Runner::Instant began_;  // when the last check began
  Runner::Instant next_check_;
  std::size_t gaps_ = 0;  // the number of gaps at that time
  std::map<std::string, kv::backup::FileState> files_;
  DamageNotes damage_;
  bool doubts_backup_ = false;  // the next check has to read the whole backup
  Outcome<void> last_attempt_;
  std::atomic<bool> has_base_ = false;
  Runner::Instant next_reading_;
  Background<std::optional<Runner::Duration>> reading_{host_};  // how long it took, unless it has failed
  Background<Outcome<void>> running_{host_};
};

}  // namespace tools
