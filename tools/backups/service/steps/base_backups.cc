#include "tools/backups/service/steps/base_backups.h"

#include <algorithm>
#include <chrono>

namespace tools {

using namespace kv::backup;

namespace {

/// The check for a usable backup is repeated, because files can be damaged later.
constexpr std::chrono::hours kBaseCheckInterval{1};
/// Reading back takes a hundredth of the time, so the pause between these limits grows with the data.
constexpr int kPausePerReadingTime = 100;
constexpr std::chrono::seconds kReadingPauseMin{15};
constexpr std::chrono::hours kReadingPauseMax{24};
/// A backup that keeps failing must not keep the disk busy.
constexpr int kBasePausePerFailedTime = 3;

bool has_base_backup(BackupHost& host, const ArchivePlaces& places, raft::Index last, bool verifies) {
  const auto folder = host.folder(places.archive);
  const Catalog catalog = folder->read_backups();
  const Backup* const found = newest_backup(catalog, folder->current(places.cluster));
  if (found == nullptr) return false;
  Backup newest = *found;
  if (verifies && !folder->inspect(newest)) return false;
  if (newest.index >= last) return true;
  const auto survey = host.archive(places.archive, places.cluster)->survey(newest.index);
  return survey && IndexSet(survey->pieces).reach(newest.index) >= last;
}

std::map<std::string, FileState> backups_and_segments(BackupHost& host, const std::string& archive) {
  std::map<std::string, FileState> paths;
  for (const std::string& directory : {archive, host.folder(archive)->root()}) {
    const std::string prefix = directory + "/";
    for (const std::string& name : host.notes().names_in(directory, "")) {
      if (parse_segment_name(name) || parse_backup_name(name))
        paths[prefix + name] = host.notes().state(prefix + name);
    }
  }
  return paths;
}

Outcome<void> save_base_backup(BackupHost& host, const ArchivePlaces& places) {
  Outcome<void> saved = host.member(places.data_dir)->save_to(places.archive);
  if (!saved)
    saved.error().text = places.archive + ": needs a new backup, which has failed: " + saved.error().text;
  return saved;
}

}  // namespace

Outcome<void> ensure_base_backup(BackupHost& host, const ArchivePlaces& places, raft::Index last) {
  return has_base_backup(host, places, last, false) ? Outcome<void>() : save_base_backup(host, places);
}

bool BaseBackups::poll(ClusterArchive& archive, raft::Index last, std::size_t gaps) {
  const auto now = host_.now();
  if (running_.has_ended()) {
    last_attempt_ = running_.take();
    has_base_ = last_attempt_.has_value();
    if (last_attempt_) doubts_backup_ = false;
    next_check_ = last_attempt_ ? now + kBaseCheckInterval : now + kBasePausePerFailedTime * (now - began_);
    // Waiting for the member has cost nothing.
    if (!last_attempt_ && last_attempt_.error().exit == kExitUnavailable) next_check_ = now;
  }
  if (gaps != gaps_) has_base_ = false;
  if (running_.is_started()) return has_base_;
  const bool is_damaged = has_read_damage(last);
  if (const bool has_lost = has_lost_files() || is_damaged; has_lost || gaps != gaps_ || now >= next_check_) {
    // Damage in the open segment can hide all that is appended to it, also after the next backup.
    if (has_lost || has_base_) archive.end_segment();
    gaps_ = gaps;
    began_ = now;
    running_.start([this, last]() -> Outcome<void> {
      if (has_base_backup(host_, places_, last, doubts_backup_)) return {};
      has_base_ = false;
      TRY(save_base_backup(host_, places_));
      files_.merge(backups_and_segments(host_, places_.archive));
      return {};
    });
  }
  return has_base_;
}

bool BaseBackups::has_read_damage(raft::Index last) {
  if (!reading_.is_started() && has_base_ && host_.now() >= next_reading_) {
    reading_.start([this, last]() -> std::optional<Runner::Duration> {
      const auto began = host_.now();
      if (!has_base_backup(host_, places_, last, /*verifies=*/true)) return std::nullopt;
      return host_.now() - began;
    });
  }
  if (!reading_.has_ended()) return false;
  const auto took = reading_.take();
  next_reading_ =
      host_.now() + std::clamp<Runner::Duration>(kPausePerReadingTime * took.value_or(Runner::Duration()),
                                                 kReadingPauseMin, kReadingPauseMax);
  doubts_backup_ = doubts_backup_ || !took;
  return !took;
}

bool BaseBackups::has_lost_files() {
  const DamageNotes earlier =
      std::exchange(damage_, DamageNotes(host_.folder(places_.archive)->root(), host_.notes()));
  bool has_lost = damage_.has_more_than(earlier);
  doubts_backup_ = doubts_backup_ || has_lost;
  for (const auto& [path, before] : std::exchange(files_, backups_and_segments(host_, places_.archive))) {
    const auto found = files_.find(path);
    // Segments grow.
    if (found != files_.end() && (found->second == before || found->second.bytes > before.bytes)) continue;
    has_lost = true;
    doubts_backup_ = doubts_backup_ || path.ends_with(".snap");
  }
  return has_lost;
}

}  // namespace tools
