#include "libraft/legacy/older_node.h"

#include "libraft/base/log_event.h"
#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"
#include "libraft/membership/identity.h"

namespace raft::legacy {

Result<void> convert_node(const MemberDirectory& directory, const Identity& configured, const LogSink& log) {
  if (!database_exists(directory.files().env(), directory.log())) return {};
  if (!directory.files().has_file(directory.log() + "/" + std::string(kSegmentListName))) {
    log_event(log, LogLevel::kWarning, "converting-log",
              {{"msg", "release 0.1.0 will no longer be able to open this log"}, {"path", directory.log()}});
  }
  if (directory.has(kIdentityFile) ||
      directory.files().has_file(MemberDirectory::owner_file(directory.log())))
    return {};
  RETURN_IF_ERROR(directory.write(kNodeOptionsFile, encode_identity(configured)));
  return directory.write(kIdentityFile, encode_identity(configured));
}

}  // namespace raft::legacy
