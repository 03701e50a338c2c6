#include "tools/backups/inspection.h"

#include <algorithm>
#include <set>
#include <vector>

namespace tools {

using namespace kv::backup;

Outcome<void> inspect_needed_backups(Catalog& catalog, BackupInspector& inspector,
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
      // If its name is earlier than its last entry, its content shows whether a clock was wrong.
      return !one.changed && (needed.contains(one.path) ||
                              (!cutoff && inspector.archived_time(one) > one.time + kClockSlack));
    });
    if (next == catalog.backups.end()) return all;
    if (const Outcome<void> intact = inspector.inspect(*next); !intact) {
      if (all) all = intact;
      if (intact.error().exit == kExitData) inspector.note_damage(next->path);
      catalog.backups.erase(next);
    }
  }
}

}  // namespace tools
