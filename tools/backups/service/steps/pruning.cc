// The default retention is nobody's choice, so it must not delete what somebody else wanted to keep. Each
// member therefore leaves a note in the directory, with two numbers:
//   - Its days. The longest retention of a cluster's notes applies, so a machine that was reinstalled, or
//     that shares the directory, keeps what the others keep.
//   - The time from which on the cluster's backups have a known retention. Earlier ones were made by hand, or
//     by an installation that left no note. Only a retention other than the default deletes them. Settings
//     files can have the default as a line, so that line does not count as a choice.
#include "tools/backups/service/steps/pruning.h"

#include <algorithm>
#include <set>
#include <vector>

#include "libkv/backup/retention.h"
#include "libraft/base/check.h"
#include "tools/common/output/text.h"

namespace tools {

using namespace kv::backup;

Outcome<void> inspect_needed_backups(Catalog& catalog, BackupFolder& folder, std::optional<Time> cutoff) {
  for (Outcome<void> all;;) {
    const std::vector<std::string> expired = expired_files(catalog, cutoff.value_or(Time()));
    Catalog kept = catalog;
    std::erase_if(kept.backups,
                  [&](const Backup& one) { return std::ranges::count(expired, one.path) != 0; });
    std::set<std::string> needed;
    for (Period period : periods_of(kept)) {
      if (cutoff) period.first = raft::Index();
      needed.insert({first_backup(kept, period)->path, newest_backup(kept, history_of(period))->path});
    }
    const auto next = std::ranges::find_if(catalog.backups, [&](const Backup& one) {
      // If a backup is named earlier than its last entry, only its content shows whether a clock was wrong.
      return !one.changed &&
             (needed.contains(one.path) || (!cutoff && folder.archived_time(one) > one.time + kClockSlack));
    });
    if (next == catalog.backups.end()) return all;
    if (const Outcome<void> intact = folder.inspect(*next); !intact) {
      if (all) all = intact;
      if (intact.error().exit == kExitData) folder.note_damage(next->path);
      catalog.backups.erase(next);
    }
  }
}

Retention first_retention(BackupHost& host, const BackupSettings& settings, std::uint64_t days) {
  std::uint64_t since = host.wall_time() / 1000 * 1000;  // the name of a backup has whole seconds
  // If this member's service has pruned the directory, its own files go back to the first backup that it
  // kept.
  auto record = host.member(settings.data_dir)->service_record().value_or(ServiceRecord());
  if (const auto pruned = record.steps[Step::kPrune].succeeded;
      pruned != 0 && record.archive == archive_id(settings)) {
    const auto interval = static_cast<std::uint64_t>(settings.backup_interval.count());
    since = pruned - std::min(pruned, record.keep_days * kDayMilliseconds + 2 * interval);
  }
  return {.days = days, .since = Time(since)};
}

Retention settle_retention(BackupHost& host, const BackupSettings& settings, const Retention& first) {
  const auto identity = host.member(settings.data_dir)->identity();
  if (!identity) return first;
  const std::string root = host.folder(settings.backup_dir)->root();
  const std::string prefix = ".retention-" + id_text(identity->cluster) + "-";
  const std::string own_path = root + "/" + prefix + id_text(identity->member);
  Retention kept = first;
  NoteFiles::Numbers own_note = {0, first.since.value()};
  std::optional<std::uint64_t> noted_since;
  std::string longest;
  for (const std::string& name : host.notes().names_in(root, prefix)) {
    const std::string path = std::string(root).append("/").append(name);
    const auto note = host.notes().read(path, 2);
    if (!note) continue;
    noted_since = std::min(note->back(), noted_since.value_or(note->back()));
    if (path == own_path) {
      own_note = *note;
    } else if (note->front() > kept.days_of_others) {
      kept.days_of_others = note->front();
      longest = path;
    }
  }
  if (!settings.has_keep_days) kept.days = std::max(kept.days, own_note.front());
  const bool is_decided = first.days < kUndecidedKeepDays;
  kept.since = Time(
      is_decided && first.days != BackupSettings().keep_days ? 0 : noted_since.value_or(first.since.value()));
  // A full disk must be pruned all the same. The next call writes the note.
  if (const NoteFiles::Numbers note = {is_decided ? kept.days : own_note.front(), kept.since.value()};
      note != own_note || !noted_since)
    static_cast<void>(host.notes().write(own_path, note));
  if (kept.days_of_others > kept.days) {
    host.inform(root + ": keeps backups for " + std::to_string(kept.days_of_others) +
                " days, because a member has asked for that with the file " + longest +
                "; to keep fewer, lower KEEP_DAYS on its machine or, if that is gone, delete the file");
  }
  return kept;
}

Outcome<std::size_t> prune_folder(BackupFolder& folder, const Retention& retention,
                                  std::optional<std::uint64_t> cluster,
                                  const std::function<void(const std::string&)>& print) {
  TRY_ASSIGN(Catalog catalog, folder.examine());
  folder.remove_leftovers(catalog);
  const auto own_files = [&] { return cluster ? part_of(catalog, *cluster) : catalog; };
  const Time cutoff = expiry_cutoff(own_files(), std::max(retention.days, retention.days_of_others));
  Outcome<void> intact = inspect_needed_backups(catalog, folder, cutoff);
  const std::vector<std::string> expired = expired_files(own_files(), cutoff, retention.since);
  if (expired.size() < expired_files(own_files(), cutoff).size()) {
    print(folder.root() +
          ": keeps expired files that are older than this installation; to delete them, run: kvsnap prune "
          "--keep-days " +
          std::to_string(retention.days));
  }
  RAFT_CHECK(keeps_newest_states(catalog, expired));
  for (const std::string& path : expired) {
    TRY(folder.remove(path));
    print(path + ": deleted");
  }
  if (!intact && intact.error().exit == kExitData)
    intact.error().text += "; to end this error, move the file out of " + folder.root();
  TRY(intact);
  return expired.size();
}

}  // namespace tools
