// Finds and runs the command that a command line names.

#include <unistd.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <new>
#include <span>
#include <utility>

#include "libraft/base/text.h"
#include "libraft/base/url.h"
#include "tools/common/cli/help.h"
#include "tools/common/cli/option_advice.h"
#include "tools/common/cluster/contexts.h"
#include "tools/common/output/colour.h"
#include "tools/common/output/hint.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/common/process/descriptors.h"
#include "tools/kvctl/cluster/discovery.h"
#include "tools/kvctl/cluster/identity.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/etcdctl.h"
#include "tools/kvctl/keys/hints.h"
#include "tools/kvctl/keys/slips.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {
namespace {

constexpr std::string_view kIntroduction =
    "kvctl is a command-line client for clusters of kvd and etcd.\n\n"
    "Usage:\n  kvctl [OPTIONS] COMMAND [ARGUMENTS]\n";
constexpr std::string_view kHint = "Run \"kvctl help\" for the options that every command has.";

constexpr auto kExitCodes = std::to_array<ExitStatus>({
    {kExitOk, "success"},
    {kExitNo, "nothing was found, something is not healthy or differs, or a benchmark has failed"},
    {kExitConflict, "a condition of a write did not hold"},
    {kExitUnknown, "a write was sent, and its outcome is unknown; read the key before you repeat it"},
    {kExitUsage, "invalid options or arguments"},
    {kExitData, "the input is malformed, or the server's data is corrupt"},
    {kExitNoInput, "a file does not exist or cannot be read"},
    {kExitUnavailable, "no endpoint could be reached; nothing was written"},
    {kExitSoftware, "internal error of kvctl or of the server"},
    {kExitOs, "out of memory, file descriptors or processes, or a library of kvctl is missing"},
    {kExitCantCreate, "a file cannot be created"},
    {kExitIo, "input/output error"},
    {kExitTemporary, "temporary failure, such as no leader; nothing was written, so try again"},
    {kExitProtocol, "the server, which may be etcd or an older kvd, does not support the request"},
    {kExitNoPermission, "permission denied, wrong user or password, or an unusable certificate or key"},
    {kExitConfig, "invalid or conflicting saved settings, or another cluster than --expect-cluster"},
    {kExitLimit,
     "the request is too large, the quota is used up, or the revision is compacted or in the future"},
    {kExitLost, "a lock, an election or a lease was lost; the command was terminated, and may be half done"},
    {kExitTimeout, "the timeout has expired"},
    {kExitCannotRun, "a command could not be run"},
    {kExitNotFound, "a command was not found"},
});

const Command* find_command(std::string_view name) {
  const auto found =
      std::ranges::find_if(commands(), [name](const Command& command) { return command.spec.name == name; });
  return found == commands().end() ? nullptr : &*found;
}

/// Returns the second words of the commands that begin with `noun`.
std::vector<std::string_view> verbs_of(const std::string& noun) {
  std::vector<std::string_view> verbs;
  for (const Command& command : commands()) {
    if (command.spec.name.starts_with(noun + " ")) verbs.push_back(command.spec.name.substr(noun.size() + 1));
  }
  return verbs;
}

/// Names that other stores use for these commands.
constexpr auto kOtherNames = std::to_array<std::array<std::string_view, 2>>({
    {"set", "put"},
    {"write", "put"},
    {"read", "get"},
    {"cat", "get"},
    {"delete", "del"},
    {"remove", "del"},
    {"rm", "del"},
    {"list", "ls"},
    {"keys", "ls"},
    {"history", "log"},
    {"dump", "export"},
    {"compact", "compaction"},
    {"backup", "snapshot save"},
    {"health", "endpoint health"},
    {"info", "status"},
    {"leader", "status"},
    {"cluster", "status"},
    {"members", "member list"},
    {"leases", "lease list"},
    {"alarms", "alarm list"},
    {"users", "user list"},
    {"roles", "role list"},
});

/// Returns the command that the user probably meant, or an empty string if no name is similar.
std::string_view guess_command(std::string_view name) {
  for (const auto& [other, ours] : kOtherNames) {
    if (name == other) return ours;
  }
  std::vector<std::string_view> names;
  for (const Command& command : commands()) names.push_back(command.spec.name);
  return nearest(name, names);
}

/// Finds the command that `words` begin with.
Outcome<const Command*> resolve(const std::vector<std::string>& words) {
  const std::string see_help = "run \"kvctl help\" for a list of commands";
  if (words.empty()) return refuse_usage("no command was given; " + see_help);
  const std::string& noun = words[0];
  if (const Command* command = find_command(noun)) return command;
  const auto verbs = verbs_of(noun);
  if (verbs.empty()) return no_such_command(noun, guess_command(noun), see_help);
  const auto with_noun = [&noun](std::string_view verb) { return noun + " " + std::string(verb); };
  const std::string all = raft::joined(verbs, ", ", with_noun);
  if (words.size() < 2) return refuse(kExitUsage, "\"" + noun + "\" needs a subcommand: " + all);
  if (const Command* command = find_command(with_noun(words[1]))) return command;
  const std::string_view near = nearest(words[1], verbs);
  return no_such_command(with_noun(words[1]), near.empty() ? "" : with_noun(near),
                         "the subcommands are: " + all);
}

bool is_restore(const std::vector<std::string>& names) {
  return names.size() >= 2 && names[0] == "snapshot" && names[1] == "restore";
}

/// Leaves out the options that every command of kvctl has, such as --endpoints and --password.
std::vector<std::string> without_common_options(const std::vector<std::string>& words) {
  const OptionTables tables{{}, common_options()};
  std::vector<std::string> rest;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string_view word = words[i];
    const bool is_long = word.starts_with("--");
    const bool is_short = !is_long && word.size() > 1 && word.front() == '-';
    const std::size_t name_end = is_long ? std::min(word.find('='), word.size()) : 2;
    const OptionSpec* option = nullptr;
    if (is_long) option = tables.find(word.substr(2, name_end - 2));
    if (is_short) option = tables.find(word[1]);
    if (option == nullptr || option->name == "help") {
      rest.emplace_back(word);
    } else if (name_end == word.size() && tables.resolve(*option).kind != ValueKind::kSwitch) {
      ++i;  // its value
    }
  }
  return rest;
}

/// etcdctl can restore snapshots. Here this is done by kvsnap, which has the same options for it, but not
/// those for the connection.
std::unexpected<Failure> restore_with_kvsnap(const std::vector<std::string>& words) {
  const std::vector<std::string> rest = without_common_options(words);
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

/// The options of a command can come before its name.
std::vector<OptionSpec> options_of_all_commands() {
  std::vector<OptionSpec> options(common_options().begin(), common_options().end());
  for (const Command& command : commands())
    std::ranges::copy(command.spec.options, std::back_inserter(options));
  return options;
}

/// Returns the positions of the words that may be the name of the command.
std::vector<std::size_t> name_positions(const std::vector<std::string>& words) {
  if (!words.empty() && find_command(words[0]) != nullptr) return {0};
  return find_arguments(words, {{}, options_of_all_commands()}, 2);
}

/// Finds the command, and removes its name from the command line.
Outcome<const Command*> take_command(std::vector<std::string>& words, bool as_etcdctl) {
  const auto positions = name_positions(words);
  std::vector<std::string> names;
  names.reserve(positions.size());
  for (const std::size_t position : positions) names.push_back(words[position]);
  if (as_etcdctl) etcdctl::expand(names);
  if (is_restore(names)) return restore_with_kvsnap(remove_words(words, positions));
  if (names.size() == 2 && names[0] == "downgrade" && (names[1] == "validate" || names[1] == "enable")) {
    return refuse_usage(
        "a rollback of kvd needs no preparation: restart each member with the previous release. "
        "To go back to etcd, restore the file from: kvctl snapshot save --format etcd FILE");
  }
  if (!names.empty() && find_command(names[0]) == nullptr && verbs_of(names[0]).empty()) {
    // It may be the value of a misspelt option, even a password.
    const std::vector before(words.begin(), words.begin() + static_cast<std::ptrdiff_t>(positions[0]));
    TRY(parse_options({{}, options_of_all_commands()}, before));
  }
  TRY_ASSIGN(const Command* command, resolve(names));
  const bool two_words = command->spec.name.find(' ') != std::string_view::npos;
  words = remove_words(words, std::span(positions).first(two_words ? 2 : 1));
  return command;
}

bool asks_for_help(const std::vector<std::string>& words) {
  const auto is_help = [](const std::string& word) { return word == "--help" || word == "-h"; };
  return std::any_of(words.begin(), std::ranges::find(words, "--"), is_help);
}

/// Moves the arguments that follow -- from `to_run` back to `words`, which has `count` of them. In etcdctl's
/// lock and elect, -- only ends the options. Otherwise, a missing argument is more likely a mistake, unless
/// the word begins with a dash or has white space at one end, as no command does. A second -- ends them.
void take_back_arguments(const CommandSpec& command, std::size_t count, bool as_etcdctl,
                         std::vector<std::string>& words, std::vector<std::string>& to_run) {
  const bool ends_options = as_etcdctl && (command.name == "lock" || command.name == "elect");
  const std::size_t wanted = ends_options ? command.argument_count->max : command.argument_count->min;
  if (count >= wanted || to_run.empty()) return;
  if (!ends_options && !to_run.front().starts_with('-') && !has_outer_white_space(to_run.front())) return;
  auto end = std::ranges::find(to_run, "--");
  if (ends_options || end == to_run.end() ||
      std::cmp_greater(end - to_run.begin(), command.argument_count->max - count))
    end = to_run.begin() + static_cast<std::ptrdiff_t>(std::min(wanted - count, to_run.size()));
  words.emplace_back("--");
  words.insert(words.end(), to_run.begin(), end);
  if (end != to_run.end() && *end == "--") ++end;
  to_run.erase(to_run.begin(), end);
}

/// Whether `word` is an executable file, as a path or in PATH.
bool names_program(const std::string& word) {
  const auto is_executable = [](const std::string& path) { return access(path.c_str(), X_OK) == 0; };
  if (word.contains('/')) return is_executable(word);
  const std::string path = process_environment("PATH").value_or("/bin:/usr/bin");
  return !word.empty() && std::ranges::any_of(raft::split_list(path, ':'), [&](std::string_view directory) {
    return is_executable(std::string(directory.empty() ? "." : directory) + "/" + word);
  });
}

/// Removes the command that is to be run from `words`, and returns it. None of its words is an option of
/// kvctl.
Outcome<std::vector<std::string>> split_off_command(const Command& command, std::vector<std::string>& words,
                                                    bool as_etcdctl) {
  if (!command.spec.runs_command) return std::vector<std::string>();
  const auto positions = find_arguments(words, {command.spec.options, common_options()}, words.size());
  const std::size_t own = command.spec.command_follows ? command.spec.argument_count->max : words.size();
  auto end = std::ranges::find(words, "--");
  std::vector<std::string> to_run(end == words.end() ? end : end + 1, words.end());
  const bool has_dashes = end != words.end();
  if (positions.size() > own && !as_etcdctl) {
    // Otherwise the slip would show only after a wrong value has been written, or a slot has been taken.
    if (has_dashes && !names_program(words[positions[own]]))
      return refuse_usage("surplus argument " + quote(words[positions[own]]) +
                          "; put an argument with spaces in quotes, and write -- before COMMAND");
    end = words.begin() + static_cast<std::ptrdiff_t>(positions[own]);
    to_run.assign(end, words.end());
  }
  if (!as_etcdctl && (to_run.empty() ? has_dashes : to_run.front().empty()) && !asks_for_help(words))
    return refuse_usage("COMMAND is empty");
  words.erase(end, words.end());
  // etcdctl takes its options from anywhere before --.
  for (std::size_t i = positions.size(); as_etcdctl && i > own; --i) {
    to_run.insert(to_run.begin(), words[positions[i - 1]]);
    words.erase(words.begin() + static_cast<std::ptrdiff_t>(positions[i - 1]));
  }
  take_back_arguments(command.spec, positions.size(), as_etcdctl, words, to_run);
  return to_run;
}

/// etcdctl prefers DNS to --endpoints, except in the commands that go to each endpoint.
bool uses_discovery(const CommandSpec& command, const ParsedOptions& parsed, bool as_etcdctl) {
  if (command.offline || parsed.text("discovery-srv").empty()) return false;
  if (!parsed.is_set("endpoints")) return true;
  return as_etcdctl && command.name != "defrag" && !command.name.starts_with("endpoint ");
}

Outcome<ClientOptions> parse_command(const CommandSpec& command, std::span<const OptionSpec> own,
                                     const std::vector<std::string>& words, const Environment& environment,
                                     bool as_etcdctl) {
  if (!command.offline) return parse_with_saved_settings(own, words, environment, as_etcdctl, client_urls_of);
  TRY_ASSIGN(ParsedOptions parsed,
             parse_options({own, common_options()}, words, environment, kClientPrefixes));
  return ClientOptions{std::move(parsed), std::nullopt, ""};
}

Outcome<ClientOptions> options_of(const CommandSpec& command, const std::vector<std::string>& words,
                                  const Environment& environment, bool as_etcdctl, Io& io) {
  if (!io.follows_etcd) return parse_command(command, command.options, words, environment, as_etcdctl);
  const std::vector<OptionSpec> own = etcdctl::loosened(command.options);
  const std::vector<std::string> given = etcdctl::with_joined_endpoints(words, {own, common_options()});
  TRY_ASSIGN(ClientOptions parsed, parse_command(command, own, given, environment, true));
  etcdctl::translate(command.name, command.options, parsed, io);
  return parsed;
}

Outcome<void> read_login_of(const CommandSpec& command, const ParsedOptions& parsed, Io& io,
                            Settings& settings) {
  if (!io.follows_etcd) return read_credentials(parsed, "user", "password", io.ask_secret, settings);
  io.ask_secret = etcdctl::prompt_for(command.name, parsed, io);
  return etcdctl::logs_in_last(command.name) ? Outcome<void>()
                                             : etcdctl::read_login(parsed, "", io, settings);
}

/// A command that kvctl runs does not inherit --endpoints, as with etcdctl: it would lack the credentials.
void note_cluster_of_child(const Context& context, const Environment& environment) {
  if (context.command.empty() || context.io.follows_etcd) return;
  const auto child = parse_with_saved_settings({}, {}, environment);
  if (!child) return;
  const std::string ours = context.options.text("endpoints");
  const std::string theirs = child->text("endpoints");
  if (lists_endpoints(ours, theirs) || lists_endpoints(theirs, ours)) return;
  const bool child_uses_context = child->origin("endpoints") == "--endpoints";
  if (!child_uses_context && context.options.origin("context") != "--context") return;
  context.notify(
      "note: the command does not inherit --endpoints, so kvctl in it uses other servers; to "
      "choose the cluster for both, use a context or KVCTL_ENDPOINTS instead");
}

/// Whether an error can be about another user than the one who runs the command: one in its arguments, or at
/// a second cluster.
bool may_concern_other_user(const CommandSpec& command, const ParsedOptions& parsed, const Failure& failure) {
  const auto has = [&parsed](std::string_view name) { return parsed.exists(name) && parsed.is_set(name); };
  if (command.name == "make-mirror" || has("to-context") || has("to-endpoints") || has("snapshot"))
    return true;
  return failure.exit == kExitNo && command.name.starts_with("user ") && command.name != "user add" &&
         command.name != "user list";
}

/// For a server that wants a user. It may belong to a second cluster, which does not get the login of the
/// first.
std::string_view how_to_log_in(const CommandSpec& command, const ParsedOptions& parsed) {
  if (command.name == "make-mirror")
    return "specify a user with --user for the source, and with --dest-user or --dest-context for the "
           "destination";
  if (parsed.exists("to-endpoints") && (parsed.is_set("to-endpoints") || parsed.is_set("to-context")))
    return "specify a user with --user for the first cluster, and with --to-context for the second";
  return "specify a user with --user or KVCTL_USER";
}

/// Adds to the server's "permission denied" who has asked, and for which key. login_advice() tells of a user
/// who comes from a certificate.
void name_denied_request(const CommandSpec& command, const Context& context, Failure& failure) {
  if (failure.reason != Reason::kPermissionDenied || context.io.follows_etcd) return;
  const ParsedOptions& parsed = context.options;
  std::vector<std::string> facts;
  if (!context.settings.user.empty() && !may_concern_other_user(command, parsed, failure))
    facts.push_back("user " + quote(context.settings.user));
  const std::string_view usage = command.arguments.substr(command.arguments.starts_with('[') ? 1 : 0);
  const bool is_prefix = usage.starts_with("PREFIX") || command.name == "lock" || command.name == "elect";
  if ((is_prefix || usage.starts_with("KEY")) && !parsed.arguments().empty()) {
    const std::string& key = parsed.arguments().front();
    const bool has_switch = parsed.exists("prefix") && parsed.is_on("prefix");
    facts.push_back((is_prefix || has_switch ? "prefix " : "key ") + quote(key));
    // Other arguments may be secret values.
    if (parsed.arguments().size() > 1 &&
        (usage.contains("RANGE_END") || usage.contains("PREFIX2") || usage.ends_with("...")))
      facts.back() =
          "keys " + raft::joined(parsed.arguments(), ", ", [](const std::string& one) { return quote(one); });
    hint_at_narrow_permission(context, key);
  }
  if (command.name == "apply" && !parsed.arguments().empty())
    facts.push_back("prefix " + quote(parsed.arguments().back()));
  for (const char* const name : {"failed", "from-prefix"}) {
    if (parsed.exists(name) && parsed.is_set(name)) facts.push_back("or prefix " + quote(parsed.text(name)));
  }
  if (!facts.empty()) failure.text += " (" + raft::joined(facts, ", ") + ")";
}

/// For Context::cluster_options.
std::vector<std::string> cluster_options_in(const CommandSpec& command,
                                            const std::vector<std::string>& words) {
  constexpr auto kNames = std::to_array<std::string_view>(
      {"context", "endpoints", "discovery-srv", "discovery-srv-name", "insecure-discovery",
       "insecure-transport", "insecure-skip-tls-verify", "cacert", "cert", "key", "server-cert-allowed-uri",
       "user", "password-file"});
  std::vector<std::string> options;
  const auto items = read_command_line(words, {command.options, common_options()});
  for (const CommandLineItem& item : items.value_or(std::vector<CommandLineItem>())) {
    if (item.option == nullptr || std::ranges::count(kNames, item.option->name) == 0) continue;
    const std::string start = "--" + std::string(item.option->name) + "=";
    std::erase_if(options, [&start](const std::string& earlier) { return earlier.starts_with(start); });
    options.push_back(
        start + (item.option->name == "user" ? item.value.substr(0, item.value.find(':')) : item.value));
  }
  return options;
}

/// Whether the command cannot change the cluster. One that is not listed is assumed to change it.
bool is_reader(const CommandSpec& command) {
  constexpr std::string_view kReaders =
      "get|ls|tree|du|log|diff|export|watch|wait key|wait quorum|wait leader|wait member|rollout status|"
      "lease timetolive|lease list|status|endpoint status|endpoint health|endpoint hashkv|"
      "doctor|top|member list|upgrade status|snapshot save|snapshot status|alarm list|auth status|user get|"
      "user list|role get|role list";
  return command.offline || std::ranges::count(raft::split_list(kReaders, '|'), command.name) > 0;
}

/// A dry run counts as a change, so that it is refused where the real run would be.
bool only_reads(const CommandSpec& command, const ParsedOptions& parsed) {
  return is_reader(command) || (parsed.exists("listen") && parsed.is_on("listen"));
}

/// Beside other arguments, -h may be a key or a value from a variable. A script must then learn that nothing
/// was written. The argument of bench only selects a benchmark.
Outcome<ExitCode> print_command_help(const CommandSpec& command, const std::vector<std::string>& words,
                                     Io& io) {
  TRY(print_help(io.out, {std::string(command.name)}));
  if (is_reader(command) || command.name == "bench" ||
      find_arguments(words, {command.options, common_options()}, 1).empty())
    return kExitOk;
  const std::string text =
      "nothing was changed, because -h and --help ask for help; write -- before an argument that starts with "
      "-";
  if (!io.follows_etcd) return refuse_usage(text);
  io.err << "warning: " << text << '\n';
  return kExitOk;
}

/// A certificate implies TLS. If its variable is empty by mistake, passwords and data would be sent in plain
/// text, unless the endpoints have a scheme. etcdctl refuses an empty name in any case.
Outcome<void> check_tls_is_not_dropped(const ParsedOptions& parsed, const Settings& settings,
                                       bool as_etcdctl) {
  const bool is_decided =
      !settings.tls.trusted_ca_file.empty() || !settings.tls.cert_file.empty() || settings.tls.skip_verify ||
      !settings.tls.allowed_uris.empty() ||
      std::ranges::all_of(settings.endpoints, [](const Endpoint& one) { return one.tls.has_value(); });
  for (const std::string name : {"cacert", "cert", "key"}) {
    if (parsed.origin(name) != "--" + name || !parsed.text(name).empty()) continue;
    if (as_etcdctl) return refuse_usage("--" + name + " is empty; give it a value, or leave it out");
    if (!is_decided)
      return refuse_usage(
          "--" + name +
          " is empty, so TLS would not be used; if you mean that, write the endpoints with http://");
  }
  return {};
}

Outcome<ExitCode> run_command(const Command& command, const std::vector<std::string>& words,
                              const std::vector<std::string>& to_run, const Environment& environment,
                              bool as_etcdctl, Io& io) {
  TRY(check_option_names("kvctl", command.spec, common_options(), words));
  TRY_ASSIGN(const ClientOptions parsed, options_of(command.spec, words, environment, as_etcdctl, io));
  if (!parsed.unread_choice.empty() && !only_reads(command.spec, parsed) &&
      !parsed.is_set("expect-cluster")) {
    return refuse(kExitNoInput,
                  parsed.unread_choice +
                      "; it may name the cluster to change, so make it readable, or use --endpoints");
  }
  for (const std::string& empty : parsed.warnings) {
    if (!as_etcdctl && !only_reads(command.spec, parsed) && parsed.origin("endpoints") != "--endpoints")
      return refuse_usage(empty +
                          ", so it is not clear which cluster to change; give it a value, or remove it");
    io.err << "warning: " << empty << ", and is ignored\n";
  }
  for (const std::string& warning : parsed.context_warnings) io.err << "warning: " << warning << '\n';
  TRY(check_arguments("kvctl", command.spec, parsed.arguments().size()));
  TRY_ASSIGN(Settings settings, read_settings(parsed));
  settings.follows_etcd = io.follows_etcd;
  set_shows_hints(io.err, io.err_is_terminal && !settings.quiet && !io.follows_etcd);
  // A format in the environment is meant for the commands that have it.
  if (std::ranges::count(command.formats, settings.format) == 0 &&
      parsed.origin("write-out") != "--write-out")
    settings.format = Format::kSimple;
  TRY(require_format("kvctl " + std::string(command.spec.name), settings.format,
                     std::vector(command.formats.begin(), command.formats.end())));
  if (settings.format == Format::kSimple && parsed.origin("write-out") == "--write-out")
    set_layout_columns(io.out, 0);
  const bool discovers = uses_discovery(command.spec, parsed, as_etcdctl);
  if (discovers) TRY(discover_endpoints(parsed, io.err, settings));
  if (!command.spec.offline) TRY(check_tls_is_not_dropped(parsed, settings, as_etcdctl));
  if (!command.spec.offline) TRY(read_login_of(command.spec, parsed, io, settings));
  settings.login_endpoints = parsed.login_endpoints;
  settings.user_origin = parsed.user_origin;
  if (!to_run.empty()) TRY(export_context(parsed));
  if (settings.expected_cluster != 0 && !command.spec.offline) {
    if (auto confirmed = confirm_endpoints(settings); !confirmed) {
      confirmed.error().text += login_advice(settings, confirmed.error().reason);
      return refuse(confirmed.error());
    }
  }
  Client client(settings, settings.debug ? &io.err : nullptr);
  Context context{.settings = settings, .options = parsed, .command = to_run, .client = client, .io = io};
  context.arguments_before_separator =
      find_arguments(words, {command.spec.options, common_options()}, words.size()).size();
  context.cluster_options = cluster_options_in(command.spec, words);
  TRY(check_for_slips(context, command.spec, only_reads(command.spec, parsed)));
  note_cluster_of_child(context, environment);
  auto outcome = io.follows_etcd ? etcdctl::run_with_its_exit_codes(command, context) : command.run(context);
  if (!outcome) name_denied_request(command.spec, context, outcome.error());
  if (!outcome && !may_concern_other_user(command.spec, parsed, outcome.error()))
    outcome.error().text += login_advice(settings, outcome.error().reason);
  if (!outcome && (outcome.error().exit == kExitNoPermission || outcome.error().exit == kExitUnavailable))
    outcome.error().text += parsed.unused;
  if (!outcome && outcome.error().reason == Reason::kLoginNeeded) {
    outcome.error().text +=
        "; authentication is enabled: " + std::string(how_to_log_in(command.spec, parsed));
  }
  if (!outcome && outcome.error().exit == kExitUnavailable && !discovers && !parsed.is_set("endpoints") &&
      outcome.error().reason == Reason::kNoServer) {
    outcome.error().text += "; use --endpoints or KVCTL_ENDPOINTS to specify the addresses of the servers";
    if (!context_names(environment).empty())
      outcome.error().text += ", or choose a context with --context; " + describe_contexts(environment);
  }
  return outcome;
}

/// What --help shows at a terminal, where the whole page would scroll away.
Outcome<ExitCode> print_short_help(std::ostream& out) {
  constexpr std::size_t kSummaryColumn = 17;
  std::string page = std::string(kIntroduction) + "\nCommon commands:\n";
  for (const std::string_view name :
       {"get", "put", "del", "cas", "ls", "log", "diff", "restore-keys", "watch", "lock", "export", "import",
        "status", "doctor", "top", "member list", "snapshot save"}) {
    if (const Command* command = find_command(name))
      page += help_line(name, command->spec.summary, kSummaryColumn);
  }
  const OptionTables common{{}, common_options()};
  std::vector<OptionSpec> options;
  for (const std::string_view name : {"endpoints", "context", "user", "cacert", "cert", "key", "write-out"})
    options.push_back(*common.find(name));
  page += "\nCommon options:\n" + option_list(options) +
          "\nRun \"kvctl help\" for all commands and options, and \"kvctl help COMMAND\" for help on a "
          "command.\n";
  out << fit_help(page, layout_columns(out));
  return kExitOk;
}

Outcome<ExitCode> run_words(std::vector<std::string> words, const Environment& environment, Io& io) try {
  if (!words.empty() && words[0] == "__complete") {
    io.out << completion_output("kvctl", words, completion_tables(words, environment)).value_or("");
    return kExitOk;
  }
  if (io.follows_etcd && words.empty()) words = {"help"};
  if (words.empty()) {
    set_layout_columns(io.err, layout_columns(io.out));
    TRY(print_short_help(io.err));
  }
  if (words == std::vector<std::string>{"--version"}) words = {"version"};
  if (asks_for_help(words) && find_arguments(words, {{}, common_options()}, 1).empty())
    return is_for_people(io.out) ? print_short_help(io.out) : print_help(io.out, {});
  if (!words.empty() && (words[0] == "context" || words[0] == "contexts"))
    return no_such_command(words[0], "",
                           "choose a context with --context; " + describe_contexts(environment));
  if (asks_for_help(words)) {
    const auto positions = name_positions(words);
    if (positions.size() == 1 && !verbs_of(words[positions[0]]).empty())
      return print_help(io.out, {words[positions[0]]});
  }
  TRY_ASSIGN(const Command* command, take_command(words, io.follows_etcd));
  // Under the name etcdctl, kvctl's own commands keep their behaviour, but choose the same cluster as the
  // others.
  const bool as_etcdctl = io.follows_etcd;
  io.follows_etcd = as_etcdctl && etcdctl::has_command(command->spec.name);
  TRY_ASSIGN(const auto to_run, split_off_command(*command, words, io.follows_etcd));
  if (asks_for_help(words)) return print_command_help(command->spec, words, io);
  return run_command(*command, words, to_run, environment, as_etcdctl, io);
} catch (const std::bad_alloc&) {
  return refuse(kExitOs, "out of memory");
}

Outcome<std::string> help_page(const std::vector<std::string>& arguments) {
  if (is_restore(arguments)) return restore_with_kvsnap({});
  if (arguments.size() == 1 && find_command(arguments[0]) == nullptr && !verbs_of(arguments[0]).empty()) {
    std::vector<CommandSpec> specs;
    for (const Command& command : commands()) specs.push_back(command.spec);
    return group_help("kvctl", arguments[0], specs);
  }
  if (!arguments.empty()) {
    TRY_ASSIGN(const Command* command, resolve(arguments));
    return command_help("kvctl", command->spec, kHint);
  }
  std::string page(kIntroduction);
  std::string_view group;
  for (const Command& command : commands()) {
    if (command.group != group) page += "\n" + std::string(command.group) + ":\n";
    group = command.group;
    page += help_line(command.spec.name, command.spec.summary);
  }
  page += "\nOptions:\n" + option_list(common_options()) + exit_code_section(kExitCodes);
  return page +
         "\nOptions can also be set in the environment: KVCTL_ENDPOINTS for --endpoints, and so on.\n"
         "Run \"kvctl help COMMAND\" for help on a command. See also the manual page kvctl(1).\n";
}

}  // namespace

Outcome<ExitCode> print_help(std::ostream& out, const std::vector<std::string>& arguments) {
  TRY_ASSIGN(const std::string page, help_page(arguments));
  out << fit_help(page, layout_columns(out));
  return kExitOk;
}

bool needs_only_known_command(const std::vector<std::string>& words) {
  const OptionTables common{{}, common_options()};
  std::string name;
  for (const std::size_t position : find_arguments(words, common, 2)) {
    name += (name.empty() ? "" : " ") + words[position];
    if (find_command(name) == nullptr) continue;
    // The name might be the value of another command's option.
    const std::vector before(words.begin(), words.begin() + static_cast<std::ptrdiff_t>(position));
    return name != "help" && name != "completion" && read_command_line(before, common).has_value();
  }
  return false;
}

int run(std::vector<std::string> words, const Environment& environment, Io& io) {
  set_terminal(io.out, io.out_is_terminal);
  if (io.out_is_terminal && !io.follows_etcd) set_layout_columns(io.out, terminal_columns());
  choose_colours(io.out, environment);
  auto outcome = run_with_descriptors([&] { return run_words(std::move(words), environment, io); });
  io.out.flush();
  if (!io.out) {
    io.err << "Error: cannot write to standard output\n";
    return io.follows_etcd ? static_cast<int>(EtcdExit::kError) : kExitIo;
  }
  if (outcome) return *outcome;
  if (!outcome.error().text.empty()) io.err << "Error: " << printable_text(outcome.error().text) << std::endl;
  const Failure& failure = outcome.error();
  return io.follows_etcd && failure.exit != kExitOk ? static_cast<int>(failure.of_etcd) : failure.exit;
}

}  // namespace tools::kvctl
