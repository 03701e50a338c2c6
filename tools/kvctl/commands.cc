#include <string_view>
#include <vector>

#include "tools/kvctl/command.h"
#include "tools/kvctl/dispatch.h"

/// All commands, in the order of `kvctl help`. The functions are defined in the source files of the commands.
#define KVCTL_COMMANDS(GROUP, COMMAND)    \
  GROUP("Keys and values")                \
  COMMAND(get_command)                    \
  COMMAND(put_command)                    \
  COMMAND(del_command)                    \
  COMMAND(cas_command)                    \
  COMMAND(incr_command)                   \
  COMMAND(edit_command)                   \
  COMMAND(txn_command)                    \
  GROUP("Browsing and history")           \
  COMMAND(ls_command)                     \
  COMMAND(tree_command)                   \
  COMMAND(du_command)                     \
  COMMAND(log_command)                    \
  COMMAND(diff_command)                   \
  COMMAND(restore_keys_command)           \
  COMMAND(compaction_command)             \
  GROUP("Import and export")              \
  COMMAND(export_command)                 \
  COMMAND(import_command)                 \
  COMMAND(make_mirror_command)            \
  GROUP("Watching and waiting")           \
  COMMAND(watch_command)                  \
  COMMAND(wait_key_command)               \
  GROUP("Locks and elections")            \
  COMMAND(lock_command)                   \
  COMMAND(elect_command)                  \
  GROUP("Leases")                         \
  COMMAND(lease_grant_command)            \
  COMMAND(lease_revoke_command)           \
  COMMAND(lease_timetolive_command)       \
  COMMAND(lease_list_command)             \
  COMMAND(lease_keep_alive_command)       \
  COMMAND(lease_run_command)              \
  GROUP("Cluster")                        \
  COMMAND(status_command)                 \
  COMMAND(endpoint_status_command)        \
  COMMAND(endpoint_health_command)        \
  COMMAND(endpoint_hashkv_command)        \
  COMMAND(doctor_command)                 \
  COMMAND(top_command)                    \
  COMMAND(member_list_command)            \
  COMMAND(member_add_command)             \
  COMMAND(member_remove_command)          \
  COMMAND(member_update_command)          \
  COMMAND(member_promote_command)         \
  COMMAND(member_replace_command)         \
  COMMAND(move_leader_command)            \
  COMMAND(downgrade_cancel_command)       \
  COMMAND(wait_quorum_command)            \
  COMMAND(wait_leader_command)            \
  COMMAND(wait_member_command)            \
  COMMAND(cert_create_command)            \
  GROUP("Backup and maintenance")         \
  COMMAND(snapshot_save_command)          \
  COMMAND(snapshot_status_command)        \
  COMMAND(alarm_list_command)             \
  COMMAND(alarm_disarm_command)           \
  COMMAND(defrag_command)                 \
  COMMAND(bench_command)                  \
  GROUP("Users and permissions")          \
  COMMAND(auth_enable_command)            \
  COMMAND(auth_disable_command)           \
  COMMAND(auth_status_command)            \
  COMMAND(user_add_command)               \
  COMMAND(user_delete_command)            \
  COMMAND(user_get_command)               \
  COMMAND(user_list_command)              \
  COMMAND(user_passwd_command)            \
  COMMAND(user_grant_role_command)        \
  COMMAND(user_revoke_role_command)       \
  COMMAND(role_add_command)               \
  COMMAND(role_delete_command)            \
  COMMAND(role_get_command)               \
  COMMAND(role_list_command)              \
  COMMAND(role_grant_permission_command)  \
  COMMAND(role_revoke_permission_command) \
  GROUP("Other")                          \
  COMMAND(completion_command)             \
  COMMAND(version_command)                \
  COMMAND(help_command)

namespace tools::kvctl {
namespace {

Outcome<ExitCode> run_version(Context& context) {
  context.io.out << "kvctl version: " << KVCTL_VERSION << "\nAPI version: 3.7\n";
  return kExitOk;
}

Outcome<ExitCode> run_help(Context& context) {
  TRY_ASSIGN(const std::string page, help_page(context.options.arguments()));
  context.io.out << page;
  return kExitOk;
}

}  // namespace

Command version_command() {
  return {.spec = {.name = "version", .summary = "Print the version of kvctl and of the API"},
          .run = run_version,
          .offline = true};
}

Command help_command() {
  return {.spec = {.name = "help",
                   .arguments = "[COMMAND]",
                   .summary = "Print help for kvctl or for a command",
                   .argument_count = ArgumentCount{.min = 0, .max = 2}},
          .run = run_help,
          .offline = true};
}

#define NO_GROUP(title)
#define DECLARE_COMMAND(function) Command function();
KVCTL_COMMANDS(NO_GROUP, DECLARE_COMMAND)

std::span<const Command> commands() {
  static const std::vector<Command> all = [] {
    std::vector<Command> list;
    std::string_view group;
#define START_GROUP(title) group = title;
#define ADD_COMMAND(function) list.emplace_back(function()).group = group;
    KVCTL_COMMANDS(START_GROUP, ADD_COMMAND)
    return list;
  }();
  return all;
}

}  // namespace tools::kvctl
