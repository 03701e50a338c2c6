// kvwal: inspects and archives the log of a member.
#include <array>
#include <string_view>

#include "libraft/disk/open_files.h"
#include "tools/backups/input.h"
#include "tools/common/cli/program.h"
#include "tools/kvwal/commands.h"
#include "tools/kvwal/entry_printer.h"
#include "tools/kvwal/selection.h"

namespace tools::kvwal {
namespace {

constexpr auto kCommon = std::to_array<OptionSpec>({
    {.name = "help", .letter = 'h', .help = "print help and exit"},
    {.name = "version", .help = "print the version and exit"},
    with_letter('w', choice_option("write-out", "FORMAT", "simple|table|json|jsonl",
                                   "output format: simple, table, json or jsonl", "simple")),
});

constexpr std::array kWalDir = {
    text_option("wal-dir", "DIR", "log of the data directory, if it has moved since kvd ran")};
constexpr std::array kLines = {
    count_option("rev", "N", "only the entry that has created revision N (0: all)"),
    count_option("tail", "N", "only the last N of the selected entries"),
    OptionSpec{
        .name = "follow", .letter = 'f', .help = "go on with new entries, as soon as they are committed"}};
constexpr auto kDump = concat(kSelectionOptions, kLines, kPrinterOptions, kWalDir);
constexpr auto kStat = concat(kSelectionOptions, kWalDir);

constexpr auto kArchive = std::to_array<OptionSpec>({
    text_option("to", "ARCHIVE", "directory of the archive; it is created if it does not exist"),
    {.name = "follow", .letter = 'f', .help = "go on with new entries, every second"},
    kWalDir[0],
});

/// For commands that only report what they do. Scripts may pass jsonl to all commands, so that is accepted.
template <Outcome<void> (*kRun)(const ParsedOptions&)>
Outcome<void> without_json(const ParsedOptions& parsed) {
  if (format_of(parsed) == Format::kJson)
    return require_format("this command", Format::kJson, {Format::kSimple});
  return kRun(parsed);
}

constexpr auto kCommands = std::to_array<Command>({
    {{.name = "ls",
      .arguments = "DIR",
      .summary = "List the terms and the files of a log",
      .options = kWalDir,
      .examples = "kvwal ls /var/lib/kvd"},
     list},
    {{.name = "dump",
      .arguments = "DIR",
      .summary = "Print the entries of a log",
      .details = "Prints the index, the term, the time and the content of each entry that matches all\n"
                 "options. A write is followed by the revision that it has created, if that is known.\n"
                 "If the log is damaged, all entries that can still be read are printed. With --from or\n"
                 "--tail, damage in earlier entries may go unnoticed.",
      .options = kDump,
      .examples = "kvwal dump /var/lib/kvd --from 1000 --to 1010\n"
                  "kvwal dump /var/lib/kvd --type delete --since \"1 hour ago\"\n"
                  "kvwal dump /var/lib/kvd --user root --tail 20"},
     dump},
    {{.name = "grep",
      .arguments = "TEXT DIR",
      .summary = "Print the entries that write or delete keys that contain TEXT",
      .details = "This includes transactions, range deletions, and the end of a lease that deleted\n"
                 "such a key. In an archive or in compacted history, a deletion by a range or a lease\n"
                 "may be missed, unless the log also has the write of that key.",
      .options = kDump,
      .examples = "kvwal grep cfg/x /var/lib/kvd"},
     grep},
    {{.name = "stat",
      .arguments = "DIR",
      .summary = "Show the size, the rate and the largest keys of the entries",
      .options = kStat,
      .examples = "kvwal stat /var/lib/kvd --since \"10 minutes ago\""},
     stat},
    {{.name = "verify",
      .arguments = "DIR",
      .summary = "Check a log for damage",
      .details = "An incomplete last entry after a crash is not damage, because it was never\n"
                 "acknowledged.",
      .options = kWalDir,
      .examples = "kvwal verify /var/lib/kvd"},
     [](const ParsedOptions& parsed) {
       return with_verdict_of_start(verify(parsed), parsed.arguments().front(), parsed.text("wal-dir"));
     }},
    {{.name = "archive",
      .arguments = "DATA_DIR",
      .summary = "Copy committed entries to an archive, for kvsnap restore",
      .details = "You rarely need this command, because the backup service archives the log itself.\n\n"
                 "With --follow, it also saves a backup if there is none, or if the archive would have\n"
                 "a gap. The server then keeps up to 1 GiB of entries that are not archived yet, until\n"
                 "you delete member/snap/db/archiver-N in its data directory.",
      .options = kArchive,
      .examples = "kvwal archive /var/lib/kvd --to /backup/log --follow"},
     without_json<archive>},
});

constexpr auto kExitCodes = std::to_array<ExitStatus>({
    {kExitOk, "success; the log is not damaged"},
    {kExitNo, "grep or --rev has found nothing"},
    {kExitUsage, "invalid options or arguments"},
    {kExitData, "the log is damaged"},
    {kExitNoInput, "there is no log in DIR"},
    {kExitOs, "out of memory or file descriptors"},
    {kExitIo, "input/output error"},
    {kExitTemporary,
     "archive cannot go on: kvd is too old, the cluster was replaced, or the backup service is archiving"},
    {kExitNoPermission, "permission denied; run the command as root or as the user of the server"},
    {kExitLimit, "the server has deleted entries before they were archived; make a new backup"},
});

constexpr std::string_view kUsage =
    "kvwal reads the Raft log of a kvd server, and copies it to an archive.\n"
    "\n"
    "Usage:\n"
    "  kvwal COMMAND DIR [OPTIONS]\n"
    "\n"
    "DIR is the data directory of a server, its wal directory, an archive, or the\n"
    "directory of the backups. kvwal never changes it, so the server can be running.\n";

}  // namespace

constexpr Program kProgram{
    .name = "kvwal", .usage = kUsage, .common = kCommon, .commands = kCommands, .exit_codes = kExitCodes};

}  // namespace tools::kvwal

int main(int argc, char** argv) {
  raft::raise_open_files_limit();  // all tables of a member are opened at once
  return tools::run_program(tools::kvwal::kProgram, argc, argv);
}
