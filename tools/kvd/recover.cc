#include "tools/kvd/recover.h"

#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

namespace tools::kvd {
namespace {

/// If root ran the command as itself, a service with a user of its own could not open the new files.
raft::Result<void> become_owner(const std::string& directory) {
  struct stat found{};
  if (::geteuid() != 0 || ::stat(directory.c_str(), &found) != 0 || found.st_uid == 0) return {};
  if (::setgroups(0, nullptr) == 0 && ::setgid(found.st_gid) == 0 && ::setuid(found.st_uid) == 0) return {};
  return raft::fail(raft::ErrorCode::kIo, directory,
                    "cannot run as the owner of the directory: " + std::string(std::strerror(errno)));
}

/// On a terminal, shows the current step in one line, which the next step replaces.
void show_step(const std::string& step) {
  if (::isatty(STDERR_FILENO) == 1) std::fprintf(stderr, "\r%s\033[K", step.c_str());
}

}  // namespace

raft::Result<void> recover_command(const Config& config) {
  RETURN_IF_ERROR(become_owner(config.data_dir));
  const kv::member::RecoveryProgress progress = show_step;
  ASSIGN_OR_RETURN(const bool finished,
                   kv::member::finish_recovery(config.data_dir, config.wal_dir, progress));
  if (finished) {
    show_step("");
    std::printf("%s: the interrupted recovery is complete; start kvd with its usual settings\n",
                config.data_dir.c_str());
    return {};
  }
  const auto recovery = recover_member(recovery_options(config, progress));
  show_step("");
  if (!recovery) return raft::fail(recovery.error());
  if (*recovery) {
    std::fputs(describe(**recovery).c_str(), stdout);
  } else {
    std::printf("%s: nothing to do, as this member is the only one of its cluster\n",
                config.data_dir.c_str());
  }
  return {};
}

}  // namespace tools::kvd
