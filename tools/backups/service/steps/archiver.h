// Copies the committed entries of a member's log to an archive.
#pragma once

#include <cstdint>
#include <string>

#include "tools/backups/service/steps/host.h"
#include "tools/common/cli/outcome.h"

namespace tools {

struct ArchiveJob {
  std::string data_dir;
  std::string archive;
  std::uint64_t id = 0;  ///< of its report to the member
  bool follows = false;
  std::string log;  ///< empty: where the member last had it
};

/// If the job follows the log, this only returns with a failure, for example when another cluster has taken
/// the place of this one.
Outcome<void> archive_log(BackupHost& host, const ArchiveJob& job, const Supervision& supervision);

/// Tells the member that nothing is proven yet for the configured archive, and removes the reports for other
/// ones. An archiver that is still running writes its report again.
Outcome<void> announce_archive(BackupHost& host, const BackupSettings& settings);

}  // namespace tools
