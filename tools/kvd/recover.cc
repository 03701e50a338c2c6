#include "tools/kvd/recover.h"

#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>

#include "libraft/net/member_list.h"
#include "tools/common/escape.h"
#include "tools/kvd/member_list.h"
#include "tools/kvd/node_options.h"
#include "tools/kvd/preflight.h"

namespace tools::kvd {
namespace {

constexpr std::chrono::milliseconds kProbeTimeout{1000};

RecoveryOptions recovery_options(const Config& config, RecoveryProgress progress) {
  return {.data_dir = config.data_dir,
          .wal_dir = config.wal_dir,
          .is_running =
              [&config](std::uint64_t cluster, const kv::MemberInfo& member) {
                for (const std::string& text : member.peer_urls) {
                  const auto url = parse_url(text);
                  if (!url) continue;
                  const auto bytes =
                      raft::request_member_list({url->host, url->port}, peer_tls_of(config), kProbeTimeout);
                  const auto list = bytes ? decode_member_list(*bytes) : raft::fail(bytes.error());
                  if (list && list->cluster == cluster) return true;
                }
                return false;
              },
          .progress = std::move(progress)};
}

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

void log_recovery(const Recovery& recovery, const raft::LogSink& log) {
  std::string others;
  for (const kv::MemberInfo& member : recovery.others) {
    others += (others.empty() ? "" : ",") + (member.name.empty() ? id_text(member.id.value()) : member.name);
  }
  log_event(log, raft::LogLevel::kWarning, "cluster-recovered",
            {{"cluster", id_text(recovery.identity.cluster)},
             {"revision", std::to_string(recovery.revision)},
             {"uncertain_commands", std::to_string(recovery.uncertain)},
             {"removed_members", others},
             {"old_data", recovery.copy},
             {"action",
              "remove --force-new-cluster, delete the data directories of the removed members, and add them "
              "again with kvctl member add"}});
}

}  // namespace

raft::Result<void> recover_command(const Config& config) {
  RETURN_IF_ERROR(become_owner(config.data_dir));
  const RecoveryProgress progress = show_step;
  ASSIGN_OR_RETURN(const bool finished, finish_recovery(config.data_dir, config.wal_dir, progress));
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

raft::Result<void> recover_before_start(const Config& config, const raft::LogSink& log,
                                        const RecoveryProgress& progress) {
  ASSIGN_OR_RETURN(const bool finished, finish_recovery(config.data_dir, config.wal_dir, progress));
  if (finished)
    log_event(log, raft::LogLevel::kWarning, "recovery-completed", {{"data_dir", config.data_dir}});
  if (!config.options.is_on("force-new-cluster") || !is_in_use(config.data_dir)) return {};
  if (!was_recovered(config.data_dir)) {
    ASSIGN_OR_RETURN(const auto recovery, recover_member(recovery_options(config, progress)));
    if (recovery) {
      log_recovery(*recovery, log);
      return {};
    }
  }
  log_event(log, raft::LogLevel::kWarning, "configuration-warning",
            {{"msg",
              "--force-new-cluster has no effect, as this cluster was created by a recovery or has no other "
              "member; remove the option; to recover this member again, run kvd recover"}});
  return {};
}

}  // namespace tools::kvd
