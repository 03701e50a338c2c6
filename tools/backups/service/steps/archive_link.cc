#include "tools/backups/service/steps/archive_link.h"

#include <utility>

namespace tools {

using namespace kv::backup;

ArchiveLink::ArchiveLink(BackupHost& on, ArchivePlaces opened, const raft::Identity& of, std::uint64_t id)
    : host(on), places(std::move(opened)), identity(of), id_(id) {}

Outcome<void> ArchiveLink::check() {
  TRY_ASSIGN(const raft::Identity now, member->identity());
  if (now != identity)
    return refuse(kExitTemporary,
                  places.data_dir + ": belongs to another cluster now; start the command again");
  TRY(archive->check_access());
  // An older copy of the data directory has an older report, or none.
  const bool is_replaced = reported_ && report_state() != *reported_;
  return is_replaced || is_outdated() || folder->current(identity.cluster) != history ? give_up()
                                                                                      : Outcome<void>();
}

bool ArchiveLink::is_outdated() const {
  return has_given_up_ || member->home() != first_home_ || archive->directory_id() != first_directory_;
}

Outcome<void> ArchiveLink::begin_next_history() {
  TRY(folder->set_aside(history));
  return give_up();
}

Outcome<void> ArchiveLink::report(const kv::ArchiverReport& report) {
  Outcome<void> written = member->write_report(id_, report);
  reported_ = written ? std::optional(report_state()) : std::nullopt;
  return written;
}

Outcome<void> ArchiveLink::give_up() {
  has_given_up_ = true;
  return refuse(kExitTemporary, places.archive + ": has to be compared with the member again");
}

FileState ArchiveLink::report_state() const {
  return host.notes().state(kv::archiver_report_path(member->home(), id_));
}

}  // namespace tools
