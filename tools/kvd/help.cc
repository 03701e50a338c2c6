// Generates --help and the shell completion from the table of options.
#include "tools/common/cli/help.h"

#include <array>
#include <string>

#include "tools/common/cli/completion.h"
#include "tools/kvd/config.h"
#include "tools/kvd/options.h"

namespace tools::kvd {
namespace {

constexpr std::size_t kColumn = 36;  // where the descriptions begin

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

}  // namespace

std::optional<std::string> completion_text(const std::vector<std::string>& words) {
  return completion_output(
      "kvd", words,
      {.commands = {{.name = "join", .summary = "join a cluster that runs"},
                    {.name = "move",
                     .summary = "take over the data of a member of etcd",
                     .options = kMoveOptions},
                    {.name = "recover", .summary = "continue alone after a majority is lost"},
                    {.name = "config check", .summary = "check the settings, and exit"}},
       .common = option_tables().common()});
}

std::string move_help_text() {
  std::string text =
      "Usage: kvd move OPTIONS-OF-ETCD\n"
      "       kvd move --pid PID\n"
      "       kvd move --manifest FILE [--image IMAGE]\n"
      "       kvd move --back --data-dir DIR\n\n"
      "Lets kvd take the place of a member of etcd, in the same data directory and with the\n"
      "same settings. Run it on each machine, in any order. It checks the settings, keeps\n"
      "etcd's files, and prints the way back. If etcd is stopped, it converts the data at\n"
      "once; otherwise the next start of kvd does.\n\n";
  for (const OptionSpec& option : kMoveOptions) text += line_of(option);
  return text + "\nSee MIGRATION FROM ETCD in kvd(8).\n";
}

std::string help_text() {
  std::string text =
      "Usage: kvd [OPTIONS]\n"
      "       kvd join --peer URLS --token TOKEN [OPTIONS]   join a running cluster\n"
      "       kvd move [OPTIONS]                             take the place of etcd\n"
      "       kvd recover --data-dir DIR [OPTIONS]           continue after losing a majority\n"
      "       kvd config check [OPTIONS]                     check the options and exit\n\n"
      "kvd is a distributed, linearizable key-value store with the etcd v3 API.\n"
      "Defaults are in brackets. Options can also be set in the environment (--data-dir\n"
      "as KVD_DATA_DIR or ETCD_DATA_DIR) and in a configuration file.\n";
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
         "See kvd(8) for details, and for further options of etcd that kvd accepts.\n";
}

}  // namespace tools::kvd
