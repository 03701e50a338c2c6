#include <string_view>
#include <vector>

#include "libkv/version/version.h"
#include "tools/kvctl/command.h"

/// All commands in the order of `kvctl help`, with their output formats. The constants are defined in the
/// source files of the commands.
#define KVCTL_COMMANDS(GROUP, COMMAND)                  \
  GROUP("Keys and values")                              \
  COMMAND(kGetCommand, kKeyFormats)                     \
  COMMAND(kPutCommand, kKeyFormats)                     \
  COMMAND(kDelCommand, kKeyFormats)                     \
  COMMAND(kCasCommand, kKeyFormats)                     \
  COMMAND(kIncrCommand, kNumberFormats)                 \
  COMMAND(kEditCommand, kTextFormat)                    \
  COMMAND(kTxnCommand, kKeyFormats)                     \
  GROUP("Browsing and history")                         \
  COMMAND(kLsCommand, kJsonFormats)                     \
  COMMAND(kTreeCommand, kTextFormat)                    \
  COMMAND(kDuCommand, kTableFormats)                    \
  COMMAND(kLogCommand, kJsonFormats)                    \
  COMMAND(kDiffCommand, kLineFormats)                   \
  COMMAND(kRestoreKeysCommand, kJsonFormats)            \
  COMMAND(kCompactionCommand, kAnyFormat)               \
  GROUP("Import and export")                            \
  COMMAND(kExportCommand, kJsonFormats)                 \
  COMMAND(kImportCommand, kJsonFormats)                 \
  COMMAND(kMakeMirrorCommand, kAnyFormat)               \
  GROUP("Watching and waiting")                         \
  COMMAND(kWatchCommand, kKeyFormats)                   \
  COMMAND(kWaitKeyCommand, kKeyFormats)                 \
  GROUP("Locks and elections")                          \
  COMMAND(kLockCommand, kAnyFormat)                     \
  COMMAND(kElectCommand, kKeyFormats)                   \
  GROUP("Leases")                                       \
  COMMAND(kLeaseGrantCommand, kChangeFormats)           \
  COMMAND(kLeaseRevokeCommand, kChangeFormats)          \
  COMMAND(kLeaseTimetoliveCommand, kChangeFormats)      \
  COMMAND(kLeaseListCommand, kChangeFormats)            \
  COMMAND(kLeaseKeepAliveCommand, kChangeFormats)       \
  COMMAND(kLeaseRunCommand, kAnyFormat)                 \
  GROUP("Cluster")                                      \
  COMMAND(kClusterStatusCommand, kTextFormat)           \
  COMMAND(kStatusCommand, kListFormats)                 \
  COMMAND(kEndpointStatusCommand, kListFormats)         \
  COMMAND(kEndpointHealthCommand, kListFormats)         \
  COMMAND(kEndpointHashkvCommand, kListFormats)         \
  COMMAND(kDoctorCommand, kTableFormats)                \
  COMMAND(kTopCommand, kTextFormat)                     \
  COMMAND(kMemberListCommand, kListFormats)             \
  COMMAND(kMemberAddCommand, kChangeFormats)            \
  COMMAND(kMemberRemoveCommand, kChangeFormats)         \
  COMMAND(kMemberUpdateCommand, kChangeFormats)         \
  COMMAND(kMemberPromoteCommand, kChangeFormats)        \
  COMMAND(kMemberReplaceCommand, kChangeFormats)        \
  COMMAND(kMoveLeaderCommand, kAnyFormat)               \
  COMMAND(kDowngradeCancelCommand, kAnyFormat)          \
  COMMAND(kWaitQuorumCommand, kAnyFormat)               \
  COMMAND(kWaitLeaderCommand, kAnyFormat)               \
  COMMAND(kWaitMemberCommand, kAnyFormat)               \
  COMMAND(kCertCreateCommand, kTextFormat)              \
  GROUP("Backup and maintenance")                       \
  COMMAND(kSnapshotSaveCommand, kAnyFormat)             \
  COMMAND(kSnapshotStatusCommand, kListFormats)         \
  COMMAND(kAlarmListCommand, kChangeFormats)            \
  COMMAND(kAlarmDisarmCommand, kChangeFormats)          \
  COMMAND(kDefragCommand, kAnyFormat)                   \
  COMMAND(kBenchCommand, kTableFormats)                 \
  GROUP("Users and permissions")                        \
  COMMAND(kAuthEnableCommand, kAnyFormat)               \
  COMMAND(kAuthDisableCommand, kAnyFormat)              \
  COMMAND(kAuthStatusCommand, kChangeFormats)           \
  COMMAND(kUserAddCommand, kChangeFormats)              \
  COMMAND(kUserDeleteCommand, kChangeFormats)           \
  COMMAND(kUserGetCommand, kChangeFormats)              \
  COMMAND(kUserListCommand, kChangeFormats)             \
  COMMAND(kUserPasswdCommand, kChangeFormats)           \
  COMMAND(kUserGrantRoleCommand, kChangeFormats)        \
  COMMAND(kUserRevokeRoleCommand, kChangeFormats)       \
  COMMAND(kRoleAddCommand, kChangeFormats)              \
  COMMAND(kRoleDeleteCommand, kChangeFormats)           \
  COMMAND(kRoleGetCommand, kChangeFormats)              \
  COMMAND(kRoleListCommand, kChangeFormats)             \
  COMMAND(kRoleGrantPermissionCommand, kChangeFormats)  \
  COMMAND(kRoleRevokePermissionCommand, kChangeFormats) \
  GROUP("Other")                                        \
  COMMAND(kCompletionCommand, kTextFormat)              \
  COMMAND(kVersionCommand, kAnyFormat)                  \
  COMMAND(kHelpCommand, kAnyFormat)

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

extern const Command kVersionCommand = {
    .spec = {.name = "version", .summary = "Print the version of kvctl and of the API"},
    .run = run_version,
    .offline = true};

extern const Command kHelpCommand = {.spec = {.name = "help",
                                              .arguments = "[COMMAND]",
                                              .summary = "Print help for kvctl or for a command",
                                              .argument_count = ArgumentCount{.min = 0, .max = 2}},
                                     .run = run_help,
                                     .offline = true};

#define NO_GROUP(title)
#define DECLARE_COMMAND(command, formats) extern const Command command;
KVCTL_COMMANDS(NO_GROUP, DECLARE_COMMAND)

std::span<const Command> commands() {
  static const std::vector<Command> all = [] {
    std::vector<Command> list;
    std::string_view group;
#define START_GROUP(title) group = title;
#define ADD_COMMAND(command, accepted)      \
  list.emplace_back(command).group = group; \
  list.back().formats = accepted;
    KVCTL_COMMANDS(START_GROUP, ADD_COMMAND)
    return list;
  }();
  return all;
}

}  // namespace tools::kvctl
