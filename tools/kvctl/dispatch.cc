#include "tools/kvctl/dispatch.h"

#include <algorithm>
#include <array>
#include <new>
#include <span>

#include "tools/common/escape.h"
#include "tools/common/help.h"
#include "tools/common/suggestion.h"
#include "tools/common/terminal.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/completion.h"

namespace tools::kvctl {
namespace {

constexpr std::string_view kHint = "Run \"kvctl help\" for the options that every command has.";

const Command* find_command(std::string_view name) {
  const auto found =
      std::ranges::find_if(commands(), [name](const Command& command) { return command.spec.name == name; });
  return found == commands().end() ? nullptr : &*found;
}

std::string verbs_of(std::string_view noun) {
  std::string verbs;
  for (const Command& command : commands()) {
    if (!command.spec.name.starts_with(std::string(noun) + " ")) continue;
    verbs += (verbs.empty() ? "" : ", ") + std::string(command.spec.name);
  }
  return verbs;
}

/// Names that other stores use for these commands.
constexpr std::array<std::array<std::string_view, 2>, 6> kOtherNames = {{{"set", "put"},
                                                                         {"delete", "del"},
                                                                         {"remove", "del"},
                                                                         {"rm", "del"},
                                                                         {"list", "ls"},
                                                                         {"compact", "compaction"}}};

/// Returns the command that the user probably meant, or an empty string if no name is similar.
std::string_view guess_command(std::string_view name) {
  for (const auto& [other, ours] : kOtherNames) {
    if (name == other) return ours;
  }
  std::vector<std::string_view> names;
  for (const Command& command : commands()) names.push_back(command.spec.name);
  return nearest(name, names);
}

std::unexpected<Failure> no_such_command(std::string_view name) {
  std::string text = "unknown command \"" + std::string(name) + "\"";
  const std::string_view near = guess_command(name);
  if (!near.empty()) text += "; did you mean \"" + std::string(near) + "\"?";
  return refuse_usage(text + (near.empty() ? "; run \"kvctl help\" for a list of commands" : ""));
}

std::unexpected<Failure> no_such_subcommand(const std::string& noun, const std::string& verb) {
  std::vector<std::string_view> verbs;
  for (const Command& command : commands()) {
    if (command.spec.name.starts_with(noun + " ")) verbs.push_back(command.spec.name.substr(noun.size() + 1));
  }
  const std::string near(nearest(verb, verbs));
  return refuse_usage("unknown command \"" + noun + " " + verb + "\"; " +
                      (near.empty() ? "the subcommands are: " + verbs_of(noun)
                                    : "did you mean \"" + noun + " " + near + "\"?"));
}

/// Finds the command that `words` begin with.
Outcome<const Command*> resolve(const std::vector<std::string>& words) {
  if (words.empty()) return refuse_usage("no command was given; run \"kvctl help\" for a list of commands");
  if (const Command* command = find_command(words[0])) return command;
  if (verbs_of(words[0]).empty()) return no_such_command(words[0]);
  if (words.size() < 2) return refuse_usage("\"" + words[0] + "\" needs a subcommand: " + verbs_of(words[0]));
  const Command* command = find_command(words[0] + " " + words[1]);
  if (command == nullptr) return no_such_subcommand(words[0], words[1]);
  return command;
}

bool is_restore(const std::vector<std::string>& names) {
  return names.size() >= 2 && names[0] == "snapshot" && names[1] == "restore";
}

/// etcdctl can restore snapshots. Here this is done by kvsnap, which has the same options.
std::unexpected<Failure> restore_with_kvsnap(const std::vector<std::string>& rest) {
  std::string command = "kvsnap restore";
  for (const std::string& word : rest) command += " " + shell_word(word);
  if (rest.empty()) command += " FILE";
  const bool has_data_dir = std::ranges::any_of(
      rest, [](const std::string& word) { return word.starts_with("--data-dir") || word == "--help"; });
  if (!has_data_dir) command += " --data-dir DIR";
  return refuse_usage("kvctl cannot restore snapshots; use kvsnap instead: " + command);
}

std::vector<std::string> remove_words(const std::vector<std::string>& words,
                                      std::span<const std::size_t> positions) {
  std::vector<std::string> rest;
  for (std::size_t i = 0; i < words.size(); ++i) {
    if (std::ranges::find(positions, i) == positions.end()) rest.push_back(words[i]);
  }
  return rest;
}

/// Finds the command, and removes its name from the command line.
Outcome<const Command*> take_command(std::vector<std::string>& words) {
  const auto positions = find_arguments(words, common_options(), 2);
  std::vector<std::string> names;
  names.reserve(positions.size());
  for (const std::size_t position : positions) names.push_back(words[position]);
  if (is_restore(names)) return restore_with_kvsnap(remove_words(words, positions));
  TRY_ASSIGN(const Command* command, resolve(names));
  const bool two_words = command->spec.name.find(' ') != std::string_view::npos;
  words = remove_words(words, std::span(positions).first(two_words ? 2 : 1));
  return command;
}

bool asks_for_help(const std::vector<std::string>& words) {
  for (const std::string& word : words) {
    if (word == "--") return false;
    if (word == "--help" || word == "-h") return true;
  }
  return false;
}

/// Removes the first -- and everything after it from `words`. Returns the words after it.
std::vector<std::string> split_off_command(std::vector<std::string>& words) {
  const auto dashes = std::ranges::find(words, "--");
  if (dashes == words.end()) return {};
  std::vector<std::string> behind(dashes + 1, words.end());
  words.erase(dashes, words.end());
  return behind;
}

Outcome<ExitCode> run_command(const Command& command, std::vector<std::string> words,
                              const Environment& environment, Io& io) {
  std::vector<std::string> to_run;
  if (command.spec.runs_command) to_run = split_off_command(words);
  const OptionParser parser(command.spec.options, common_options());
  TRY_ASSIGN(const ParsedOptions parsed, parser.parse(words, environment, kClientPrefixes));
  TRY(check_arguments("kvctl", command.spec, parsed.arguments().size()));
  TRY_ASSIGN(Settings settings, read_settings(parsed));
  if (!command.offline) TRY(read_credentials(parsed, "user", "password", io.ask_secret, settings));
  Client client(settings, settings.debug ? &io.err : nullptr);
  Context context{.settings = settings, .options = parsed, .command = to_run, .client = client, .io = io};
  auto outcome = command.run(context);
  if (!outcome && outcome.error().text == "etcdserver: user name is empty") {
    outcome.error().text += "; authentication is enabled: specify a user with --user or KVCTL_USER";
  }
  if (!outcome && outcome.error().exit == kExitUnavailable && !parsed.is_set("endpoints")) {
    outcome.error().text += "; use --endpoints or KVCTL_ENDPOINTS to specify the addresses of the servers";
  }
  return outcome;
}

Outcome<ExitCode> run_words(std::vector<std::string> words, const Environment& environment, Io& io) try {
  if (!words.empty() && words[0] == "__complete") {
    io.out << completion_output("kvctl", words, completion_tables(words, environment)).value_or("");
    return kExitOk;
  }
  if (words == std::vector<std::string>{"--version"}) words = {"version"};
  const bool help = asks_for_help(words);
  if (help && find_arguments(words, common_options(), 1).empty()) {
    TRY_ASSIGN(const std::string page, help_page({}));
    io.out << page;
    return kExitOk;
  }
  TRY_ASSIGN(const Command* command, take_command(words));
  if (help) {
    io.out << command_help("kvctl", command->spec, kHint);
    return kExitOk;
  }
  return run_command(*command, std::move(words), environment, io);
} catch (const std::bad_alloc&) {
  return refuse(kExitOs, "out of memory");
}

}  // namespace

Outcome<std::string> help_page(const std::vector<std::string>& arguments) {
  if (is_restore(arguments)) return restore_with_kvsnap({});
  if (!arguments.empty()) {
    TRY_ASSIGN(const Command* command, resolve(arguments));
    return command_help("kvctl", command->spec, kHint);
  }
  std::string page =
      "kvctl is a command-line client for clusters of kvd and etcd.\n\n"
      "Usage:\n  kvctl [OPTIONS] COMMAND [ARGUMENTS]\n";
  std::string_view group;
  for (const Command& command : commands()) {
    if (command.group != group) page += "\n" + std::string(command.group) + ":\n";
    group = command.group;
    page += command_line(command.spec.name, command.spec.summary);
  }
  page += "\nOptions:\n" + option_list(common_options());
  return page +
         "\nOptions can also be set in the environment: KVCTL_ENDPOINTS for --endpoints, and so on.\n"
         "Run \"kvctl help COMMAND\" for help on a command. See also the manual page kvctl(1).\n";
}

int run(std::vector<std::string> words, const Environment& environment, Io& io) {
  set_terminal(io.out, io.out_is_terminal);
  auto outcome = run_words(std::move(words), environment, io);
  io.out.flush();
  if (!io.out) {
    io.err << "Error: cannot write to standard output\n";
    return kExitIo;
  }
  if (outcome) return *outcome;
  if (!outcome.error().text.empty()) io.err << "Error: " << printable_text(outcome.error().text) << std::endl;
  return outcome.error().exit;
}

}  // namespace tools::kvctl
