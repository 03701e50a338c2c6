#include "tools/backups/service/base_backups.h"

#include <algorithm>
#include <filesystem>
#include <iostream>

#include "libkv/backup/backup_directory.h"
#include "libraft/base/durable_file.h"
#include "tools/backups/service/saving.h"
#include "tools/backups/summary.h"

namespace tools {

using namespace kv::backup;

namespace {

/// Files can also be damaged later.
constexpr std::chrono::hours kBaseCheckInterval{1};
/// A backup that keeps failing must not keep the disk busy.
constexpr int kBasePausePerFailedTime = 3;

bool has_base_backup(const ArchivePlaces& places, std::uint64_t last, bool verifies) {
  const BackupDirectory directory(places.archive);
  const Catalog catalog = directory.read_backups();
  const Backup* const newest = newest_backup(catalog, directory.current(places.cluster));
  if (newest == nullptr || (verifies && !verify_path(newest->path))) return false;
  if (newest->index >= last) return true;
  const auto archive = Archive::open(places.archive, places.cluster);
  if (!archive) return false;
  const auto pieces = archive->pieces(raft::Index(newest->index));
  return pieces && IndexSet(*pieces).reach(newest->index) >= last;
}

std::map<std::string, FileState> backups_and_segments(const std::string& archive) {
  std::map<std::string, FileState> paths;
  for (const std::string& directory : {archive, BackupDirectory(archive).root()}) {
    for (const auto& file : raft::list_directory(directory).value_or(raft::Paths())) {
      const std::string name = file.filename().string();
      if (parse_backup_name(name) || parse_segment_name(name))
        paths[file.string()] = file_state(file.string());
    }
  }
  return paths;
}

Outcome<void> save_base_backup(const ArchivePlaces& places) {
  Outcome<void> saved = save_backup({.data_dir = places.data_dir, .to = places.archive}, std::cerr);
  if (!saved)
    saved.error().text = places.archive + ": needs a new backup, which has failed: " + saved.error().text;
  return saved;
}

}  // namespace

Outcome<void> ensure_base_backup(const ArchivePlaces& places, std::uint64_t last) {
  return has_base_backup(places, last, false) ? Outcome<void>() : save_base_backup(places);
}

bool BaseBackups::poll(std::uint64_t last, std::size_t gaps) {
  const auto now = std::chrono::steady_clock::now();
  if (running_.valid() && running_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
    last_attempt_ = running_.get();
    has_base_ = last_attempt_.has_value();
    if (last_attempt_) doubts_backup_ = false;
    next_check_ = last_attempt_ ? now + kBaseCheckInterval : now + kBasePausePerFailedTime * (now - began_);
    // Waiting for the member has cost nothing.
    if (!last_attempt_ && last_attempt_.error().exit == kExitUnavailable) next_check_ = now;
  }
  if (gaps != gaps_) has_base_ = false;
  if (!running_.valid() && (has_lost_files() || gaps != gaps_ || now >= next_check_)) {
    gaps_ = gaps;
    began_ = now;
    running_ = std::async(std::launch::async, [this, last]() -> Outcome<void> {
      if (has_base_backup(places_, last, doubts_backup_)) return {};
      has_base_ = false;
      TRY(save_base_backup(places_));
      files_.merge(backups_and_segments(places_.archive));
      return {};
    });
  }
  return has_base_;
}

bool BaseBackups::has_lost_files() {
  const DamageNotes earlier = std::exchange(damage_, DamageNotes(BackupDirectory(places_.archive).root()));
  bool has_lost = damage_.has_more_than(earlier);
  doubts_backup_ = doubts_backup_ || has_lost;
  for (const auto& [path, before] : std::exchange(files_, backups_and_segments(places_.archive))) {
    const auto found = files_.find(path);
    // Segments grow.
    if (found != files_.end() && (found->second == before || found->second.bytes > before.bytes)) continue;
    has_lost = true;
    doubts_backup_ = doubts_backup_ || path.ends_with(".snap");
  }
  return has_lost;
}

}  // namespace tools
