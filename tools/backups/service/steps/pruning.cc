#include "tools/backups/service/steps/pruning.h"

#include <algorithm>
#include <set>
#include <vector>

#include "libkv/backup/retention.h"

namespace tools {

using namespace kv::backup;

Outcome<void> inspect_needed_backups(Catalog& catalog, BackupFolder& folder,
                                     std::optional<std::uint64_t> cutoff) {
  for (Outcome<void> all;;) {
    const std::vector<std::string> expired = expired_files(catalog, cutoff.value_or(0));
    Catalog kept = catalog;
    std::erase_if(kept.backups,
                  [&](const Backup& one) { return std::ranges::count(expired, one.path) != 0; });
    std::set<std::string> needed;
    for (Period period : periods_of(kept)) {
      if (cutoff) period.first = 0;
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

Outcome<std::size_t> prune_folder(BackupFolder& folder, std::uint64_t keep_days,
                                  std::optional<std::uint64_t> cluster,
                                  const std::function<void(const std::string&)>& print) {
  TRY_ASSIGN(Catalog catalog, folder.examine());
  folder.remove_leftovers(catalog);
  const auto own_files = [&] { return cluster ? part_of(catalog, *cluster) : catalog; };
  const std::uint64_t cutoff = expiry_cutoff(own_files(), keep_days);
  Outcome<void> intact = inspect_needed_backups(catalog, folder, cutoff);
  const std::vector<std::string> expired = expired_files(own_files(), cutoff);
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
