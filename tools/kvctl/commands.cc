#include <ranges>

#include "libkv/api/context.h"
#include "libkv/version/version.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {
namespace {

Outcome<ExitCode> run_version(Context& context) {
  if (context.io.follows_etcd) {
    context.io.out << "etcdctl version: " << kv::api::kEtcdVersion << "\nAPI version: 3.7\n";
    return kExitOk;
  }
  context.io.out << "kvctl version: " << kv::build_version()
                 << "\nAPI version: 3.7\nGit SHA: " << kv::build_commit() << '\n';
  return kExitOk;
}

Outcome<ExitCode> run_help(Context& context) {
  return print_help(context.io.out, context.options.arguments());
}

}  // namespace

const CommandList kAboutCommands = {
    Command(run_version, kAnyFormat,
            {.name = "version", .summary = "Print the version of kvctl and of the API", .offline = true}),
    Command(run_help, kAnyFormat,
            {.name = "help",
             .arguments = "[COMMAND]",
             .summary = "Print help for kvctl, a command or a group",
             .argument_count = ArgumentCount{.min = 0, .max = 2},
             .offline = true})};

// Defined in the source files of the commands.
extern const CommandList kGetCommand, kWriteCommands, kEditCommand, kTxnCommand, kTreeCommands, kLogCommand,
    kDiffCommand, kRestoreKeysCommand, kCompactionCommand, kExportCommand, kImportCommand, kMakeMirrorCommand,
    kWatchCommand, kWaitKeyCommand, kLockCommands, kLeaseCommands, kLeaseRunCommand, kStatusCommand,
    kEndpointCommands, kDoctorCommand, kTopCommand, kMemberCommands, kWaitCommands, kCertCreateCommand,
    kSnapshotCommands, kSpaceCommands, kBenchCommand, kCheckPerfCommand, kAuthCommands, kCompletionCommand,
    kUpgradeCommands, kConsumeCommand, kRegisterCommand, kRolloutCommands, kApplyCommand;

std::span<const Command> commands() {
  static const CommandList all = [] {
    CommandList list;
    const auto add_group = [&list](std::string_view title,
                                   std::initializer_list<std::span<const Command>> parts) {
      for (const Command& command : std::views::join(parts)) list.emplace_back(command).group = title;
    };
    add_group("Keys and values", {kGetCommand, kWriteCommands, kEditCommand, kTxnCommand, kConsumeCommand});
    add_group("Browsing and history",
              {kTreeCommands, kLogCommand, kDiffCommand, kRestoreKeysCommand, kCompactionCommand});
    add_group("Import and export", {kExportCommand, kImportCommand, kApplyCommand, kMakeMirrorCommand});
    add_group("Watching and waiting", {kWatchCommand, kWaitKeyCommand});
    add_group("Locks and elections", {kLockCommands, kRolloutCommands});
    add_group("Leases", {kLeaseCommands, kLeaseRunCommand, kRegisterCommand});
    add_group("Cluster", {kStatusCommand, kEndpointCommands, kDoctorCommand, kTopCommand, kMemberCommands,
                          kUpgradeCommands, kWaitCommands, kCertCreateCommand});
    add_group("Backup and maintenance",
              {kSnapshotCommands, kSpaceCommands, kBenchCommand, kCheckPerfCommand});
    add_group("Users and permissions", {kAuthCommands});
    add_group("Other", {kCompletionCommand, kAboutCommands});
    return list;
  }();
  return all;
}

}  // namespace tools::kvctl
