// kvwal archive: the archiver of the backup service, on its own.
#include <filesystem>
#include <string>
#include <system_error>

#include "libkv/backup/report.h"
#include "libkv/directory/data_directory.h"
#include "libraft/base/checksum.h"
#include "tools/backups/input.h"
#include "tools/backups/place.h"
#include "tools/backups/service/configuration.h"
#include "tools/backups/service/destination.h"
#include "tools/backups/service/steps/archiver.h"
#include "tools/backups/service/system/system_host.h"
#include "tools/common/cli/outcome.h"
#include "tools/kvwal/commands.h"
#include "tools/kvwal/source.h"

namespace tools::kvwal {

Outcome<void> archive(const ParsedOptions& parsed) {
  const Source source = source_of(parsed.arguments().front(), parsed);
  const std::string& given = source.path;
  const std::string to = parsed.text("to");
  if (to.empty()) return refuse_usage("--to is missing: the directory of the archive");
  TRY(check_local(to, "--to"));
  TRY_ASSIGN(const std::string wal, wal_directory(source));
  // The log may be given as well, if it is in the data directory.
  const bool is_log =
      wal == given && !kv::DataDirectory(given).identity() && kv::DataDirectory(given + "/..").identity();
  std::error_code ignored;
  ArchiveJob job{.data_dir = is_log ? std::filesystem::canonical(given + "/..", ignored).string() : given,
                 .archive = to,
                 .id = raft::checksum(resolved_path(to)),
                 .follows = parsed.is_on("follow"),
                 .log = source.log};
  const auto settings = settings_of_directory(to);
  const bool is_work_of_service = settings && job.follows &&
                                  file_id(kv::DataDirectory(job.data_dir).home()) ==
                                      file_id(kv::DataDirectory(settings->data_dir).home());
  const Supervision supervision = supervision_by_hand(to, is_work_of_service);
  TRY(supervision.may_run());
  TRY(begin_writing_to(to, job.data_dir));
  if (is_work_of_service) {
    job.id = kv::backup::archive_id(*settings);
    if (const auto told = announce_archive(system_host(), *settings); !told) print_warning(told.error().text);
  }
  return archive_log(system_host(), job, supervision);
}

}  // namespace tools::kvwal
