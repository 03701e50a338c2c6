// Generates --help and the shell completion from the table of options.
#include "tools/common/cli/help.h"

#include <algorithm>
#include <array>
#include <string>

#include "tools/common/cli/completion.h"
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
});

std::string line_of(const OptionSpec& option) {
  std::string text(option.help);
  if (!option.default_value.empty()) text += " [" + std::string(option.default_value) + "]";
  return help_line("--" + std::string(option.name), text, kColumn);
}

constexpr auto kServerCommands = std::to_array<CommandSpec>({
    {.name = "join",
     .arguments = "--peer URLS --token TOKEN [OPTIONS]",
     .summary = "Join a running cluster",
     .details = "First run kvctl member add, which prints this command with the URLs and the token."},
    {.name = "move", .summary = "Take over the data of a member of etcd", .options = kMoveOptions},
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

std::string move_help_text() {
  std::string text =
      "Usage: kvd move OPTIONS-OF-ETCD\n"
      "       kvd move --pid PID\n"
      "       kvd move --manifest FILE [--image IMAGE]\n"
      "       kvd move --back --data-dir DIR\n\n"
      "Lets kvd take the place of a member of etcd, in the same data directory and with the\n"
      "same settings. Run it on each machine, in any order. It checks the settings, keeps\n"
      "etcd's files, and prints how to roll back. If etcd is stopped, it converts the data at\n"
      "once; otherwise the next start of kvd does.\n\n";
  for (const OptionSpec& option : kMoveOptions) text += line_of(option);
  return text + "\nSee MIGRATION FROM ETCD in kvd(8).\n";
}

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
  if (command == "move") return move_help_text();
  const auto* const spec = std::ranges::find(kServerCommands, command, &CommandSpec::name);
  if (spec != kServerCommands.end())
    return command_help("kvd", *spec, "Run \"kvd help\" for the options of the server.");
  std::string text(kServerUsage);
  std::string_view group;
  for (const OptionSpec& option : option_tables().common()) {
    if (option.group.empty()) continue;
    if (option.group != group) text += "\n" + std::string(option.group) + "\n";
    group = option.group;
    text += line_of(option);
  }
  return text +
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
