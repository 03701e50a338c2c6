#include <string_view>
#include <vector>

#include "libkv/version/version.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/dispatch.h"

/// All commands in the order of `kvctl help`, with their output formats. The functions are defined in the
/// source files of the commands.
#define KVCTL_COMMANDS(GROUP, COMMAND)                    \
  GROUP("Keys and values")                                \
  COMMAND(get_command, kKeyFormats)                       \
  COMMAND(put_command, kKeyFormats)                       \
  COMMAND(del_command, kKeyFormats)                       \
  COMMAND(cas_command, kKeyFormats)                       \
  COMMAND(incr_command, kNumberFormats)                   \
  COMMAND(edit_command, kTextFormat)                      \
  COMMAND(txn_command, kKeyFormats)                       \
  GROUP("Browsing and history")                           \
  COMMAND(ls_command, kJsonFormats)                       \
  COMMAND(tree_command, kTextFormat)                      \
  COMMAND(du_command, kTableFormats)                      \
  COMMAND(log_command, kJsonFormats)                      \
  COMMAND(diff_command, kLineFormats)                     \
  COMMAND(restore_keys_command, kJsonFormats)             \
  COMMAND(compaction_command, kAnyFormat)                 \
  GROUP("Import and export")                              \
  COMMAND(export_command, kJsonFormats)                   \
  COMMAND(import_command, kJsonFormats)                   \
  COMMAND(make_mirror_command, kAnyFormat)                \
  GROUP("Watching and waiting")                           \
  COMMAND(watch_command, kKeyFormats)                     \
  COMMAND(wait_key_command, kKeyFormats)                  \
  GROUP("Locks and elections")                            \
  COMMAND(lock_command, kAnyFormat)                       \
  COMMAND(elect_command, kKeyFormats)                     \
  GROUP("Leases")                                         \
  COMMAND(lease_grant_command, kChangeFormats)            \
  COMMAND(lease_revoke_command, kChangeFormats)           \
  COMMAND(lease_timetolive_command, kChangeFormats)       \
  COMMAND(lease_list_command, kChangeFormats)             \
  COMMAND(lease_keep_alive_command, kChangeFormats)       \
  COMMAND(lease_run_command, kAnyFormat)                  \
  GROUP("Cluster")                                        \
  COMMAND(cluster_status_command, kTextFormat)            \
  COMMAND(status_command, kListFormats)                   \
  COMMAND(endpoint_status_command, kListFormats)          \
  COMMAND(endpoint_health_command, kListFormats)          \
  COMMAND(endpoint_hashkv_command, kListFormats)          \
  COMMAND(doctor_command, kTableFormats)                  \
  COMMAND(top_command, kTextFormat)                       \
  COMMAND(member_list_command, kListFormats)              \
  COMMAND(member_add_command, kChangeFormats)             \
  COMMAND(member_remove_command, kChangeFormats)          \
  COMMAND(member_update_command, kChangeFormats)          \
  COMMAND(member_promote_command, kChangeFormats)         \
  COMMAND(member_replace_command, kChangeFormats)         \
  COMMAND(move_leader_command, kAnyFormat)                \
  COMMAND(downgrade_cancel_command, kAnyFormat)           \
  COMMAND(wait_quorum_command, kAnyFormat)                \
  COMMAND(wait_leader_command, kAnyFormat)                \
  COMMAND(wait_member_command, kAnyFormat)                \
  COMMAND(cert_create_command, kTextFormat)               \
  GROUP("Backup and maintenance")                         \
  COMMAND(snapshot_save_command, kAnyFormat)              \
  COMMAND(snapshot_status_command, kListFormats)          \
  COMMAND(alarm_list_command, kChangeFormats)             \
  COMMAND(alarm_disarm_command, kChangeFormats)           \
  COMMAND(defrag_command, kAnyFormat)                     \
  COMMAND(bench_command, kTableFormats)                   \
  GROUP("Users and permissions")                          \
  COMMAND(auth_enable_command, kAnyFormat)                \
  COMMAND(auth_disable_command, kAnyFormat)               \
  COMMAND(auth_status_command, kChangeFormats)            \
  COMMAND(user_add_command, kChangeFormats)               \
  COMMAND(user_delete_command, kChangeFormats)            \
  COMMAND(user_get_command, kChangeFormats)               \
  COMMAND(user_list_command, kChangeFormats)              \
  COMMAND(user_passwd_command, kChangeFormats)            \
  COMMAND(user_grant_role_command, kChangeFormats)        \
  COMMAND(user_revoke_role_command, kChangeFormats)       \
  COMMAND(role_add_command, kChangeFormats)               \
  COMMAND(role_delete_command, kChangeFormats)            \
  COMMAND(role_get_command, kChangeFormats)               \
  COMMAND(role_list_command, kChangeFormats)              \
  COMMAND(role_grant_permission_command, kChangeFormats)  \
  COMMAND(role_revoke_permission_command, kChangeFormats) \
  GROUP("Other")                                          \
  COMMAND(completion_command, kTextFormat)                \
  COMMAND(version_command, kAnyFormat)                    \
  COMMAND(help_command, kAnyFormat)

namespace tools::kvctl {
namespace {

using enum Format;
constexpr std::array kTextFormat = {kSimple};
constexpr std::array kLineFormats = {kSimple, kJsonl};
constexpr std::array kJsonFormats = {kSimple, kJson, kJsonl};
constexpr std::array kNumberFormats = {kSimple, kJson, kJsonl, kRaw};
constexpr std::array kTableFormats = {kSimple, kJson, kJsonl, kTable};
constexpr std::array kChangeFormats = {kSimple, kJson, kJsonl, kFields};
constexpr std::array kKeyFormats = {kSimple, kJson, kJsonl, kFields, kRaw};
constexpr std::array kListFormats = {kSimple, kJson, kJsonl, kFields, kTable};
/// For commands that print no result, and those for which etcdctl prints text in every format.
constexpr std::array kAnyFormat = {kSimple, kJson, kJsonl, kFields, kRaw, kTable};

Outcome<ExitCode> run_version(Context& context) {
  context.io.out << "kvctl version: " << kv::build_version()
                 << "\nAPI version: 3.7\nGit SHA: " << kv::build_commit() << '\n';
  return kExitOk;
}

Outcome<ExitCode> run_help(Context& context) {
  return print_help(context.io.out, context.options.arguments());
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
#define DECLARE_COMMAND(function, formats) Command function();
KVCTL_COMMANDS(NO_GROUP, DECLARE_COMMAND)

std::span<const Command> commands() {
  static const std::vector<Command> all = [] {
    std::vector<Command> list;
    std::string_view group;
#define START_GROUP(title) group = title;
#define ADD_COMMAND(function, accepted)        \
  list.emplace_back(function()).group = group; \
  list.back().formats = std::vector((accepted).begin(), (accepted).end());
    KVCTL_COMMANDS(START_GROUP, ADD_COMMAND)
    return list;
  }();
  return all;
}

}  // namespace tools::kvctl
