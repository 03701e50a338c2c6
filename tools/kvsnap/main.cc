// kvsnap: inspects snapshots, and restores clusters from them.

#include <array>
#include <string_view>

#include "libraft/disk/open_files.h"
#include "tools/backups/input.h"
#include "tools/common/cli/program.h"
#include "tools/common/files/leftovers.h"
#include "tools/common/keys/key_usage.h"
#include "tools/common/keys/kubernetes.h"
#include "tools/common/output/protobuf_log.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

constexpr auto kCommon = std::to_array<OptionSpec>({
    {.name = "help", .letter = 'h', .help = "print help and exit"},
    {.name = "version", .help = "print the version and exit"},
    with_letter('w', choice_option("write-out", "FORMAT", "simple|table|json|jsonl|raw",
                                   "output format: simple, table, json, jsonl or raw", "simple")),
    {.name = "output", .help = "the same as --write-out", .alias_of = "write-out"},
});

constexpr OptionSpec kValueOnly{.name = "print-value-only", .help = "print values without keys"};

constexpr OptionSpec kRevision = count_option("rev", "N", "read the data as of revision N (0: latest)");

constexpr std::array kPast = {
    kRevision,
    text_option("at", "TIME", "read the data as of this time: \"2026-12-17T14:00Z\" or \"5 minutes ago\""),
    kHistoryOption, kIdentityOption};

constexpr auto kWhichState = concat(std::array{kContextOption, kPasswordFileOption, kWalDirOption}, kPast);
constexpr auto kList =
    concat(kPrefixOption,
           std::array{OptionSpec{.name = "long",
                                 .letter = 'l',
                                 .help = "also print the size, granted TTL and revision of each key"},
                      count_option("limit", "N", "print at most N keys (0: no limit)", "0")},
           kWhichState);
constexpr auto kValues = concat(std::array{kValueOnly}, kDecodeOption, kWhichState);
constexpr auto kGet =
    concat(std::array{OptionSpec{.name = "prefix", .help = "match all keys that start with KEY"}}, kValues);
constexpr auto kDump = concat(kPrefixOption, kValues);
constexpr auto kDu = concat(kPrefixOption, kDelimiterOption, kDepthOptions, kUsageOptions, kWhichState);
constexpr auto kDiff =
    concat(std::array{OptionSpec{
               .name = "prefix", .kind = kPrefixOption[0].kind, .help = "only keys that start with PREFIX"}},
           kDecodeOption,
           std::array{OptionSpec{.name = "values", .help = "simple format: also print the values"},
                      kContextOption, kPasswordFileOption},
           kPast);
constexpr std::array kHash = {kRevision, kWalDirOption};
constexpr std::array kInfo = {kContextOption, kPasswordFileOption, kWalDirOption};

constexpr std::array kConvert = {
    choice_option("format", "FORMAT", "kvd|etcd", "format of the file: kvd, or etcd for etcd's tools", "kvd"),
    kContextOption, kPasswordFileOption, kWalDirOption};

constexpr std::array kSalvage = {
    choice_option("auth", "CHOICE", "reset|keep|off",
                  "if users or roles may be lost or out of date: reset (default), keep or off"),
    kWalDirOption};

constexpr auto kVerify =
    concat(std::array{kArchiveOption, kContextOption, kPasswordFileOption, kWalDirOption}, kPast);
constexpr OptionSpec kKeepDays =
    measured_option("keep-days", Measure::kDays, "delete what is not needed to restore the last DAYS days");
constexpr OptionSpec kTimeout =
    duration_option("timeout", "how long to wait until the member confirms that it is current", "10s");
constexpr OptionSpec kConfig =
    text_option("config", "FILE", "settings of the backup service (default: /etc/default/kvd-backup)");
constexpr auto kSetup = std::to_array<OptionSpec>({
    text_option("to", "DIR", "local directory of the backups"),
    text_option("remote", "PATH", "where a copy is sent, such as s3:bucket/kvd, or none"),
    text_option("encrypt-to", "KEYS", "public keys of age for that copy, a file with them, or none"),
    text_option("identity", "FILE", "private key, only to test that it opens the copy"),
    text_option("data-dir", "DIR", "data directory of the member"),
    kKeepDays,
    kConfig,
});
constexpr std::array kServe = {
    kConfig, OptionSpec{.name = "once", .help = "exit when all destinations are complete and tested"},
    OptionSpec{.name = "until-member-stops", .help = "exit when no member runs in DATA_DIR"}, kTimeout};
constexpr auto kRestore = concat(kRestoreOptions, std::array{kConfig});
constexpr std::array kBackup = {
    text_option("to", "DIR", "directory of the backups; it is created if it does not exist"), kKeepDays,
    kTimeout, kConfig};
constexpr std::array kPrune = {
    kKeepDays, text_option("history", "ID", "prune the backups of this cluster, as kvsnap status lists it"),
    kConfig};
constexpr auto kStatus = std::to_array<OptionSpec>({
    text_option("data-dir", "DIR", "compare with the cluster of the running member in DIR"),
    duration_option("max-loss", "fail if more is at risk (default: 1m, or 26h without an archive)"),
    kTimeout,
    kConfig,
});
constexpr auto kTest = concat(kStatus, std::array{kIdentityOption});
constexpr auto kUpload = std::to_array<OptionSpec>({
    text_option("remote", "PATH", "where to, as a path of rclone: s3:bucket/kvd"),
    text_option("encrypt-to", "KEYS", "public keys of age, separated by commas, a file with them, or none"),
    {.name = "follow", .letter = 'f', .help = "go on with new backups and entries"},
    duration_option("interval", "with --follow: upload when the remote is so far behind", "5s"),
    kKeepDays,
    kConfig,
});

constexpr std::string_view kWhichBackups =
    "BACKUPS is a directory of backups, or its copy on a remote: s3:bucket/kvd.\n"
    "Without it, the command reports on all destinations in /etc/default/kvd-backup.\n"
    "Unless --data-dir or these settings name a member to compare with, everything after\n"
    "the last time that can be restored counts as lost.";

constexpr std::string_view kWhere =
    "SNAPSHOT is a file, - for standard input, the data directory of a member, the URL\n"
    "of a running member, or context:NAME for the cluster of a context of kvctl.\n"
    "Snapshots and data directories of etcd are read as well.";

constexpr std::string_view kWhereOrBackups =
    "SNAPSHOT is a file, - for standard input, the data directory of a member, the URL\n"
    "of a running member, or context:NAME for the cluster of a context of kvctl.\n"
    "Snapshots and data directories of etcd are read as well. It can also be a directory\n"
    "of backups or a remote; the state is then the one that kvsnap restore would choose.";

template <auto kRun>
Outcome<void> configured(const ParsedOptions& parsed) {
  TRY(use_settings(parsed));
  return kRun(parsed);
}

Outcome<void> restore_command(const ParsedOptions& parsed) {
  return restore_with_settings(parsed, {kRestore, kCommon});
}

constexpr auto kCommands = std::to_array<Command>({
    {{.name = "info",
      .arguments = "SNAPSHOT",
      .summary = "Print a summary of a snapshot",
      .details = kWhere,
      .options = kInfo,
      .examples = "kvsnap info backup.snap"},
     info},
    {{.name = "verify",
      .arguments = "SNAPSHOT",
      .summary = "Check a snapshot for damage",
      .details = kWhereOrBackups,
      .options = kVerify,
      .examples = "kvsnap verify backup.snap\n"
                  "kvctl snapshot save - | tee backup.snap | kvsnap verify -"},
     [](const ParsedOptions& parsed) {
       return with_verdict_of_start(verify(parsed), parsed.arguments().front(), parsed.text("wal-dir"));
     }},
    {{.name = "ls",
      .arguments = "SNAPSHOT [PREFIX]",
      .summary = "List the keys in a snapshot",
      .details = kWhereOrBackups,
      .options = kList,
      .examples = "kvsnap ls -l backup.snap cfg/"},
     list},
    {{.name = "get",
      .arguments = "SNAPSHOT KEY",
      .summary = "Print a key from a snapshot",
      .details = kWhereOrBackups,
      .options = kGet,
      .examples = "kvsnap get backup.snap cfg/x --print-value-only\n"
                  "kvsnap get /backup cfg/x --at \"2 days ago\""},
     get},
    {{.name = "dump",
      .arguments = "SNAPSHOT [PREFIX]",
      .summary = "Print all keys and values in a snapshot",
      .details = kWhereOrBackups,
      .options = kDump,
      .examples = "kvsnap dump backup.snap -w jsonl | kvctl import -"},
     dump},
    {{.name = "du",
      .arguments = "SNAPSHOT [PREFIX]",
      .summary = "Print the size and number of keys, by directory",
      .details = kWhereOrBackups,
      .options = kDu,
      .examples = "kvsnap du backup.snap --depth 1 | sort -n"},
     disk_usage},
    {{.name = "diff",
      .arguments = "SNAPSHOT1 SNAPSHOT2 [PREFIX]",
      .summary = "Compare the keys of two snapshots",
      .details = "Prints \"- KEY\" for a key that only the first snapshot has, \"+ KEY\" for one that only\n"
                 "the second one has, and \"~ KEY\" for different values. Exits with code 1 if there are\n"
                 "differences. Each snapshot is a file, a data directory, or the URL of a running\n"
                 "member; one of them can be - for standard input. If one is a directory of backups or a\n"
                 "remote, --at and --rev apply only to that one. PREFIX needs --prefix.",
      .options = kDiff,
      .examples = "kvsnap diff monday.snap tuesday.snap --values\n"
                  "kvsnap diff backup.snap http://10.0.0.1:2379 --prefix cfg/"},
     diff},
    {{.name = "hash",
      .arguments = "SNAPSHOT",
      .summary = "Print the hash of the history, to compare it with a cluster",
      .details = "The hash is the one that kvctl endpoint hashkv prints for the same revision, if the\n"
                 "cluster has the same compacted revision. SNAPSHOT is a file or a data directory.",
      .options = kHash,
      .examples = "kvsnap hash backup.snap"},
     hash},
    {{.name = "convert",
      .arguments = "SNAPSHOT FILE",
      .summary = "Convert a snapshot to the format of kvd or of etcd",
      .details = kWhere,
      .options = kConvert,
      .examples = "kvsnap convert /var/lib/etcd moved.snap\n"
                  "kvsnap convert --format etcd backup.snap backup.db"},
     convert},
    {{.name = "salvage",
      .arguments = "DAMAGED NEW-FILE",
      .summary = "Save what is readable of a damaged snapshot or data directory",
      .details = "Writes a new snapshot, from which a cluster can be restored, and lists what is missing.\n"
                 "DAMAGED is a file or the data directory of a member, and is not modified. For a member,\n"
                 "it combines the database, the log and the backups that are configured for it.\n"
                 "It reads no remote, includes uncommitted entries, and may need space for several\n"
                 "copies of the database.\n\n"
                 "Only as a last resort does it read around the damage. Keys can then be missing or\n"
                 "have older values, and deleted keys can exist again.\n\n"
                 "If users or roles are affected, --auth decides who can log in:\n\n"
                 "  reset   only root, whose new password is written to NEW-FILE.root-password\n"
                 "  keep    the users that were found; deleted users, old passwords and revoked\n"
                 "          permissions may work again\n"
                 "  off     authentication is disabled",
      .options = kSalvage,
      .examples = "kvsnap salvage damaged.snap salvaged.snap\n"
                  "kvsnap salvage /var/lib/kvd salvaged.snap"},
     salvage},
    {{.name = "restore",
      .arguments = "[SNAPSHOT]",
      .summary = "Create the data directories of a new cluster",
      .details = "SNAPSHOT is a file, - for standard input, the data directory of a member of kvd or etcd,\n"
                 "or the URL of a running member. It can also be a directory of backups, or NAME:PATH\n"
                 "for its copy on a remote; the backup and the log are then chosen automatically.\n"
                 "Without it, the backups in /etc/default/kvd-backup are restored to its DATA_DIR.\n"
                 "If a part of these sources cannot be read, the command fails, unless the state that\n"
                 "--at or --rev chooses does not need it.\n\n"
                 "Keys, leases, users and roles are restored. At their first start, a majority of the\n"
                 "members draws a new cluster ID, so members with older data cannot join. One that\n"
                 "starts later gets a new member ID, and its data from the leader. --cluster-id must be\n"
                 "one that no cluster has ever had. After an interruption, run the command again.\n\n"
                 "A state after the snapshot needs the archive of the log. A state before it must not\n"
                 "have been compacted, and gets the users and roles of the snapshot. Leases that have\n"
                 "ended since then exist again, for 60 seconds unless they are renewed.\n\n"
                 "To restore each member on its own machine, use the same snapshot and options\n"
                 "everywhere, but the member's own name and URLs.\n\n"
                 "The revision is increased, and older ones are marked as compacted, so that watchers\n"
                 "notice the restore and read the data again. Use --bump-revision 0 only if no client\n"
                 "has seen a later revision than the snapshot has. With --skip-hash-check, keys and\n"
                 "values may be wrong, and the last writes may be missing.\n\n"
                 "A member that is restored alone takes the name and the peer URLs of its first start.\n"
                 "The directories in --output-dir share files through hard links.",
      .options = kRestore,
      .examples =
          "kvsnap restore backup.snap --data-dir /var/lib/kvd\n"
          "kvsnap restore s3:bucket/kvd --identity key.txt --data-dir /var/lib/kvd\n"
          "kvsnap restore backup.snap --archive /backup/log --at \"5 minutes ago\" --data-dir /var/lib/kvd\n"
          "kvsnap restore backup.snap --output-dir restored "
          "--initial-cluster a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380"},
     configured<restore_command>},
    {{.name = "setup",
      .summary = "Set up continuous backups, or change their settings",
      .details = "Makes the first backup as the service's user, and reads it back from the remote.\n"
                 "If that works, writes /etc/default/kvd-backup and enables kvd-archive.service.\n"
                 "Settings without an option stay as they are. Remotes are defined in\n"
                 "/etc/kvd/rclone.conf.\n\n"
                 "If a trial fails, the previous settings stay in use. The backups that it has written\n"
                 "stay too, and those in the local directory are not encrypted; delete them if you\n"
                 "choose another place.",
      .options = kSetup,
      .examples = "kvsnap setup --to /mnt/backup/kvd\n"
                  "kvsnap setup --remote s3:bucket/kvd --encrypt-to /etc/kvd/backup.pub"},
     setup},
    {{.name = "serve",
      .summary = "Run the backup service: archive, save, prune, upload and test",
      .details = "After SIGTERM, the service archives and uploads the last writes for up to 20\n"
                 "seconds. See CONTINUOUS BACKUPS in kvsnap(1).",
      .options = kServe,
      .examples = "kvsnap serve"},
     configured<serve>},
    {{.name = "backup",
      .arguments = "[DATA_DIR]",
      .summary = "Make a backup of a running member, if it is current",
      .details = "Fails unless the member confirms with a majority that its data is current. It needs\n"
                 "no credentials, only permission to write to DATA_DIR.\n"
                 "Without an argument, the command follows /etc/default/kvd-backup.",
      .options = kBackup,
      .examples = "kvsnap backup /var/lib/kvd --to /backup --keep-days 14"},
     configured<backup>},
    {{.name = "prune",
      .arguments = "[DIR]",
      .summary = "Delete expired backups and logs",
      .details = "Without an argument, the command follows /etc/default/kvd-backup, and prunes only the\n"
                 "member's cluster. In DIR, it also prunes the clusters from before a restore; if DIR\n"
                 "has others, choose one with --history. The last backup of a cluster is never deleted.",
      .options = kPrune,
      .examples = "kvsnap prune /backup --keep-days 14"},
     configured<prune>},
    {{.name = "status",
      .arguments = "[BACKUPS]",
      .summary = "Show which times can be restored, and how much is at risk",
      .details = kWhichBackups,
      .options = kStatus,
      .examples = "kvsnap status /backup --data-dir /var/lib/kvd"},
     configured<status>},
    {{.name = "test",
      .arguments = "[BACKUPS]",
      .summary = "Check that the backups are current and can be restored",
      .details = kWhichBackups,
      .options = kTest,
      .examples = "kvsnap test /backup --data-dir /var/lib/kvd"},
     configured<test_restore>},
    {{.name = "upload",
      .arguments = "[DIR]",
      .summary = "Copy backups and the archive to a remote, with rclone and age",
      .details = "It needs --encrypt-to, or the setting ENCRYPT_TO for this remote.\n"
                 "Without an argument, the command follows /etc/default/kvd-backup.",
      .options = kUpload,
      .examples = "kvsnap upload /backup --remote s3:bucket/kvd --encrypt-to /etc/kvd/backup.pub --follow"},
     configured<upload>},
});

constexpr auto kExitCodes = std::to_array<ExitStatus>({
    {kExitOk, "success"},
    {kExitNo, "no key was found, the snapshots differ, or the backups are failing or behind"},
    {kExitUsage, "invalid options or arguments, or --history is needed"},
    {kExitData,
     "the data is damaged, incomplete or of a newer format, or a restore would not give the newest state"},
    {kExitNoInput, "the file or bucket does not exist, or the directory is not a data directory"},
    {kExitUnavailable,
     "etcd is still running, a member does not confirm that it is current, or rclone has failed"},
    {kExitOs, "out of memory or file descriptors"},
    {kExitCantCreate, "the directory is not empty, or cannot be created"},
    {kExitIo, "input/output error"},
    {kExitTemporary, "the data changed during a conversion, or another process is doing the same work"},
    {kExitNoPermission, "permission denied, or the private key is the wrong one"},
    {kExitConfig, "the settings or the public key are invalid"},
    {kExitLimit, "the backups do not contain the requested state, or --bump-revision is too large"},
    {kExitTimeout, "with --once, a step has hung, or the backups were not complete within STEP_TIMEOUT"},
    {kExitNotFound, "rclone or age is not installed"},
});

constexpr std::string_view kUsage =
    "kvsnap makes and inspects backups of kvd, and restores clusters from them.\n"
    "\n"
    "Usage:\n"
    "  kvsnap COMMAND SNAPSHOT [OPTIONS]\n"
    "\n"
    "SNAPSHOT is a file, - for standard input, the data directory of a member, which is\n"
    "not modified, or the URL of a running member. Snapshots and data directories of etcd\n"
    "are read as well.\n";

}  // namespace

constexpr Program kProgram{
    .name = "kvsnap", .usage = kUsage, .common = kCommon, .commands = kCommands, .exit_codes = kExitCodes};

}  // namespace tools::kvsnap

int main(int argc, char** argv) {
  tools::enable_removal_on_signal({argv, argv + argc});
  // protobuf would write to standard error what the errors of kvsnap say.
  tools::silence_protobuf();
  raft::raise_open_files_limit();  // all tables of a member are opened at once
  if (std::string_view(argv[0]).ends_with("etcdutl")) return tools::kvsnap::run_etcdutl(argc, argv);
  return tools::run_program(tools::kvsnap::kProgram, argc, argv);
}
