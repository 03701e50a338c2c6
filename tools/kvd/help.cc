// Generates --help and the shell completion from the table of options.
#include "tools/common/cli/help.h"

#include <algorithm>
#include <array>
#include <string>

#include "tools/common/cli/completion.h"
#include "tools/common/output/layout.h"
#include "tools/kvd/config.h"
#include "tools/kvd/options.h"

namespace tools::kvd {
namespace {

constexpr std::size_t kColumn = 36;  // where the descriptions begin

constexpr std::string_view kServerUsage =
    "Usage: kvd [OPTIONS]\n"
    "       kvd join --peer URLS --token TOKEN [OPTIONS]   join a running cluster\n"
    "       kvd move [OPTIONS]                             migrate a member from etcd\n"
    "       kvd recover --data-dir DIR [OPTIONS]           recover from a lost quorum\n"
    "       kvd config check [OPTIONS]                     check the options and exit\n\n"
    "kvd is a distributed, linearizable key-value store with the etcd v3 API.\n"
    "Defaults are in brackets. Options can also be set in the environment (--data-dir\n"
    "as KVD_DATA_DIR or ETCD_DATA_DIR) and in a configuration file.\n";

constexpr auto kCheckOptions = std::to_array<OptionSpec>({
    {.name = "show", .help = "also print the effective settings, each with its source"},
});

constexpr auto kMoveOptions = std::to_array<OptionSpec>({
    text_option("pid", "PID", "take the settings of this process of etcd"),
    text_option("manifest", "FILE", "take the settings of this static pod"),
    text_option("image", "IMAGE", "put this image of kvd in the manifest, and wait for it"),
    {.name = "back", .help = "put etcd's files back; kvd must be stopped"},
    {.name = "discard-writes", .help = "with --back: even if clients have written to kvd"},
});

constexpr auto kExitCodes = std::to_array<ExitStatus>({
    {kExitOk, "success"},
    {kExitUsage, "an option or command is unknown, or join lacks a required option"},
    {kExitData, "the log or the database is corrupt, missing or an outdated copy"},
    {kExitNoInput, "a file that an option names does not exist, or there is no data to recover"},
    {kExitUnavailable,
     "an address cannot be listened on, no member responds to join, or a member must be stopped first"},
    {kExitOs, "the limit of open files is below 512, or there are no file descriptors or threads left"},
    {kExitCantCreate, "the data directory is not a directory"},
    {kExitIo, "the disk cannot be read or written, or is full"},
    {kExitTemporary, "an operation has timed out or was cancelled, such as move waiting for the kubelet"},
    {kExitNoPermission, "the data directory is not writable, or a file that an option names is not readable"},
    {kExitConfig,
     "a value is invalid; the data or token is of another member; or the member was removed, runs too old a "
     "release, or has lost its data and lists only itself"},
});

/// Formats the note on an option or a heading, if it has one. The lines fit a terminal of 80 columns.
std::string note_lines(std::string_view name, std::string_view indent) {
  constexpr std::size_t kNoteColumns = 78;
  const std::string_view note = note_on(name);
  return note.empty() ? "" : wrapped(indent, note, kNoteColumns);
}

std::string line_of(const OptionSpec& option) {
  std::string text(option.help);
  if (!option.default_value.empty()) text += " [" + std::string(option.default_value) + "]";
  return help_line("--" + std::string(option.name), text, kColumn);
}

constexpr auto kServerCommands = std::to_array<CommandSpec>({
    {.name = "join",
     .arguments = "--peer URLS --token TOKEN [OPTIONS]",
     .summary = "Join a running cluster",
     .details = "First run kvctl member add, which prints this command with the URLs and the token.\n"
                "The same command also works for later starts."},
    {.name = "move",
     .summary = "Take over the data of a member of etcd",
     .details = "Lets kvd take the place of a member of etcd 3.4 to 3.7, in the same data directory\n"
                "and with the same settings. Run it on each machine, in any order. It checks the\n"
                "settings, keeps etcd's files, and prints how to roll back. If etcd is stopped, it\n"
                "converts the data at once; otherwise the next start of kvd does.\n\n"
                "Give it the options and the environment of etcd, or use --pid or --manifest. The\n"
                "paths of a static pod must be the same on the host. See MIGRATION FROM ETCD in\n"
                "kvd(8).",
     .options = kMoveOptions,
     .examples = "kvd move --config-file /etc/etcd/etcd.conf.yml\n"
                 "kvd move --pid \"$(pidof etcd)\"\n"
                 "kvd move --back --data-dir /var/lib/etcd"},
    {.name = "recover",
     .arguments = "--data-dir DIR [OPTIONS]",
     .summary = "Continue alone after a majority is lost",
     .details = "Creates a new cluster from the data of this member, which must be stopped. Read\n"
                "LOSS OF QUORUM in kvd(8) first."},
    {.name = "config check",
     .summary = "Check the settings, and exit",
     .details = "Checks the options, the environment, the configuration file and the certificates.",
     .options = kCheckOptions,
     .examples = "kvd config check --config-file /etc/kvd/kvd.conf"},
});

}  // namespace

std::optional<std::string> completion_text(const std::vector<std::string>& words) {
  return completion_output(
      "kvd", words,
      {.commands = {kServerCommands.begin(), kServerCommands.end()}, .common = option_tables().common()});
}

void use_options_for_help(std::vector<std::string>& words) {
  if (words.empty()) return;
  if (words.front() == "version") words.front() = "--version";
  if (words.front() == "help") {
    words.erase(words.begin());
    words.emplace_back("--help");
  }
  // After an option, it could be a value.
  if (words.back() == "-h" && (words.size() == 1 || !words[words.size() - 2].starts_with('-')))
    words.back() = "--help";
  if (words == std::vector<std::string>{"completion", "--help"}) words = {"--help"};
  if (words == std::vector<std::string>{"config", "--help"}) words.insert(words.begin() + 1, "check");
}

std::string help_text(std::string_view command) {
  const auto* const spec = std::ranges::find(kServerCommands, command, &CommandSpec::name);
  if (spec != kServerCommands.end())
    return command_help("kvd", *spec, "Run \"kvd help\" for the options of the server.");
  std::string text(kServerUsage);
  std::string_view group;
  for (const OptionSpec& option : option_tables().common()) {
    if (option.group.empty()) continue;
    if (option.group != group)
      text += "\n" + std::string(option.group) + "\n" + note_lines(option.group, "    ");
    group = option.group;
    text += line_of(option) + note_lines(option.name, "      ");
  }
  return text + exit_code_section(kExitCodes) +
         "\nExample\n"
         "  kvd --name node1 --data-dir /var/lib/kvd\n\n"
         "See kvd(8) for details, for kvd completion, and for further options of etcd.\n";
}

std::string short_help_text() {
  std::string text =
      std::string(kServerUsage) +
      "\nWithout options, kvd runs alone and serves clients on this machine.\n\nCommon options\n";
  for (const std::string_view name :
       {"config-file", "name", "data-dir", "listen-client-urls", "advertise-client-urls", "listen-peer-urls",
        "initial-advertise-peer-urls", "initial-cluster", "quota-backend-bytes", "auto-compaction-retention",
        "cert-file", "key-file", "trusted-ca-file", "log-level"})
    text += line_of(*option_tables().find(name));
  return text + "\nRun \"kvd help\" for all options, and see kvd(8) for details.\n";
}

}  // namespace tools::kvd
