#include "tools/kvctl/etcdctl.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdlib>
#include <optional>
#include <thread>
#include <utility>

#include "tools/common/output/text.h"
#include "tools/common/process/signals.h"

namespace tools::kvctl::etcdctl {
namespace {

/// How a command of etcdctl differs from that of kvctl with the same name.
struct Habits {
  std::string_view name;
  /// It ignores further arguments. Only commands that change nothing do so here.
  std::optional<std::size_t> arguments_used;
  EtcdExit failed_request = EtcdExit::kError;
  bool goes_to_each_endpoint = false;  ///< and reports a failed login as a failure of that endpoint
};

constexpr auto kHabits = std::to_array<Habits>({
    {"alarm disarm"},
    {"alarm list"},
    {"auth disable"},
    {"auth enable"},
    {"auth status"},
    {"check perf"},
    {"compaction"},
    {"completion"},
    {"defrag"},
    {"del"},
    {"downgrade cancel"},
    {"elect"},
    {"endpoint hashkv", 0},
    {"endpoint health", 0, EtcdExit::kError, true},
    {"endpoint status", 0},
    {"get", 2},
    {"help"},
    {"lease grant"},
    {"lease keep-alive", {}, EtcdExit::kBadConnection},
    {"lease list", 0, EtcdExit::kBadConnection},
    {"lease revoke"},
    {"lease timetolive", {}, EtcdExit::kBadConnection},
    {"lock"},
    {"make-mirror"},
    {"member add"},
    {"member list", 0},
    {"member promote"},
    {"member remove"},
    {"member update"},
    {"move-leader"},
    {"put"},
    {"role add"},
    {"role delete"},
    {"role get"},
    {"role grant-permission"},
    {"role list"},
    {"role revoke-permission"},
    {"snapshot restore"},  // only to name its replacement
    {"snapshot save", {}, EtcdExit::kInterrupted, true},
    {"snapshot status"},
    {"txn"},
    {"user add"},
    {"user delete"},
    {"user get"},
    {"user grant-role"},
    {"user list"},
    {"user passwd"},
    {"user revoke-role"},
    {"version", 0},
    {"watch", {}, EtcdExit::kInterrupted},
});

/// The options for which etcdctl takes a negative number or an empty choice for none.
constexpr auto kLooseOptions = std::to_array<std::string_view>(
    {"limit", "rev", "min-create-rev", "max-create-rev", "min-mod-rev", "max-mod-rev", "order", "sort-by"});

constexpr std::array kOptionsOfSingleGet = {choice_option("consistency", "l|s", "l|s", ""),
                                            OptionSpec{.name = "print-value-only"},
                                            OptionSpec{.name = "stream"}};

const Habits* find_habits(std::string_view name) {
  const auto* const found = std::ranges::find(kHabits, name, &Habits::name);
  return found == kHabits.end() ? nullptr : found;
}

/// Returns the only word that follows `before` in the name of a command and begins with `word`; otherwise
/// `word`.
std::string expand_word(const std::string& before, const std::string& word) {
  std::optional<std::string_view> found;
  for (const Habits& command : kHabits) {
    if (!command.name.starts_with(before + word)) continue;
    const std::string_view rest = command.name.substr(before.size());
    const std::string_view next = rest.substr(0, rest.find(' '));
    if (found && *found != next) return word;
    found = next;
  }
  return std::string(found.value_or(word));
}

/// Gives a command's own options their defaults where etcdctl takes a value for none.
void unset_blank_values(std::span<const OptionSpec> options, ParsedOptions& parsed) {
  for (const OptionSpec& option : options) {
    if (!option.alias_of.empty() || !parsed.is_set(option.name)) continue;
    const bool is_negative = option.kind == ValueKind::kCount && parsed.number(option.name) < 0;
    const bool is_empty = option.kind == ValueKind::kChoice && parsed.text(option.name).empty();
    if (is_negative || is_empty) parsed.set(option.name, {std::string(option.default_value), ""});
  }
}

void drop_further_arguments(const Habits& habits, ParsedOptions& parsed, Io& io) {
  const std::size_t count = parsed.arguments().size();
  if (count <= habits.arguments_used.value_or(count)) return;
  io.err << "warning: " << habits.name << " ignores the argument "
         << quote(parsed.arguments()[*habits.arguments_used]) << " and all that follow\n";
  parsed.keep_arguments(*habits.arguments_used);
}

/// Like etcdctl, warns of a del with two keys. A user at a terminal gets the time to press Ctrl-C.
void warn_of_implied_range(const ParsedOptions& parsed, Io& io) {
  constexpr std::chrono::seconds kPause{2};
  const auto& keys = parsed.arguments();
  if (keys.size() != 2 || parsed.is_on("range") || (parsed.exists("dry-run") && parsed.is_on("dry-run")))
    return;
  io.err << "warning: this deletes all keys from " << quote(keys[0]) << " up to, but not including, "
         << quote(keys[1]) << "; if you mean that, add --range\n";
  if (!io.err_is_terminal) return;
  io.err << "to cancel, press Ctrl-C within " << format_duration(kPause) << '\n' << std::flush;
  std::this_thread::sleep_for(kPause);
}

/// A login that fails has an exit code of its own.
Outcome<void> log_in(Client& client) {
  if (client.settings().user.empty()) return {};
  const auto token = client.token();
  if (token) return {};
  Failure failure = failure_of(token.error());
  failure.of_etcd = EtcdExit::kBadConnection;
  return refuse(std::move(failure));
}

}  // namespace

bool has_command(std::string_view name) {
  return find_habits(name) != nullptr;
}

void expand(std::vector<std::string>& names) {
  if (names.empty()) return;
  const auto is_known = [](const std::string& name) {
    return std::ranges::any_of(commands(), [&](const Command& command) {
      return command.spec.name == name || command.spec.name.starts_with(name + " ");
    });
  };
  if (names[0] == "options") names[0] = "help";
  if (!is_known(names[0])) names[0] = expand_word("", names[0]);
  if (names.size() > 1 && !is_known(names[0] + " " + names[1]))
    names[1] = expand_word(names[0] + " ", names[1]);
}

std::vector<OptionSpec> loosened(std::span<const OptionSpec> options) {
  std::vector<OptionSpec> loose(options.begin(), options.end());
  for (OptionSpec& option : loose) {
    if (std::ranges::count(kLooseOptions, option.name) == 0) continue;
    if (option.kind == ValueKind::kCount) option.kind = ValueKind::kNumber;
    option.empty_is_default = option.kind == ValueKind::kChoice;
  }
  return loose;
}

std::vector<OptionSpec> loosened_in_transaction(std::string_view verb, std::span<const OptionSpec> options) {
  std::vector<OptionSpec> loose = loosened(options);
  if (verb == "get") loose.insert(loose.end(), kOptionsOfSingleGet.begin(), kOptionsOfSingleGet.end());
  return loose;
}

std::vector<std::string> with_joined_endpoints(const std::vector<std::string>& words,
                                               const OptionTables& tables) {
  auto items = read_command_line(words, tables);
  if (!items || std::ranges::count(*items, "endpoints", &CommandLineItem::name) < 2 ||
      !parse_options(tables, words))
    return words;
  std::string all;
  for (CommandLineItem& item : *items) {
    if (item.name == "endpoints") item.value = all.append(all.empty() ? "" : ",").append(item.value);
  }
  return write_command_line(*items);  // the last one counts
}

void translate(std::string_view command, std::span<const OptionSpec> options, ParsedOptions& parsed, Io& io) {
  const auto set = [&](std::string_view name, std::string value) {
    if (parsed.exists(name)) parsed.set(name, {std::move(value), "--" + std::string(name)});
  };
  const auto unset = [&](std::string_view name) { parsed.set(name, {}); };
  if (command != "watch") unset_blank_values(options, parsed);  // whose negative revision is an error
  drop_further_arguments(*find_habits(command), parsed, io);
  if (parsed.exists("auth-jwt-token") && !parsed.text("auth-jwt-token").empty()) {
    unset("user");
    unset("password");
    unset("password-file");
  }
  if (command == "del") warn_of_implied_range(parsed, io);
  if (command == "del" && !(parsed.exists("glob") && parsed.is_on("glob"))) set("all", "true");
  if (command == "get") set("allow-missing", "true");
  if (command == "user add" && parsed.is_on("no-password")) unset("new-user-password");
  if (command == "lock" && parse_integer(parsed.text("ttl")).value_or(1) <= 0) set("ttl", "60");
  if (command == "make-mirror" && parsed.text("dest-prefix").empty()) unset("dest-prefix");
}

AskSecret prompt_for(std::string_view command, const ParsedOptions& parsed, const Io& io) {
  const bool has_value_in_input =
      command == "put" && parsed.arguments().size() == 1 && !parsed.is_on("ignore-value");
  return [&io, has_value_in_input,
          at_terminal = io.ask_secret](const std::string& prompt) -> Outcome<std::string> {
    if (at_terminal && (io.in_is_terminal || has_value_in_input)) {
      auto answer = at_terminal(prompt);
      if (answer || answer.error().exit != kExitUsage) return answer;
    }
    io.out << prompt << '\n';
    if (has_value_in_input) return refuse_usage("there is no terminal, and standard input has the value");
    return read_password_line(io.in);
  };
}

Outcome<void> read_login(const ParsedOptions& parsed, const std::string& prefix, const Io& io,
                         Settings& settings) {
  // A colon without a password must not take one from the input.
  const bool may_ask = !parsed.text(prefix + "user").contains(':');
  const AskSecret ask = [&](const std::string& /*prompt*/) {
    return io.ask_secret(prefix.empty() ? "Password: " : "Destination Password: ");
  };
  Outcome<void> read =
      read_credentials(parsed, prefix + "user", prefix + "password", may_ask ? ask : nullptr, settings);
  if (read || read.error().exit != kExitUsage) return read;
  io.err << "warning: --" << prefix << (settings.user.empty() ? "user" : "password")
         << " is missing, so there is no login\n";
  settings.user = settings.password = "";
  return {};
}

bool logs_in_last(std::string_view command) {
  return command == "make-mirror" || command == "user add" || command == "user passwd";
}

Outcome<ExitCode> with_login(const Context& context,
                             const std::function<Outcome<ExitCode>(Context&)>& action) {
  Settings settings = context.settings;
  TRY(read_login(context.options, "", context.io, settings));
  const kv::client::Settings& connection = settings;
  Client client(connection, settings.debug ? &context.io.err : nullptr);
  TRY(log_in(client));
  Context logged_in{settings, context.options, context.command, client, context.io};
  return action(logged_in);
}

Outcome<ExitCode> run_with_its_exit_codes(const Command& command, Context& context) {
  const Habits& habits = *find_habits(command.spec.name);
  const bool lists_members = context.options.exists("cluster") && context.options.is_on("cluster");
  if (!habits.goes_to_each_endpoint && !lists_members) TRY(log_in(context.client));
  // etcdctl ends these at SIGINT even in a background job of a script, for which the shell ignores it.
  if (habits.name == "lock" || habits.name == "elect") std::signal(SIGINT, SIG_DFL);
  if (habits.name == "elect" && context.options.is_on("listen")) {
    for (const int number : {SIGINT, SIGTERM}) std::signal(number, [](int) { std::_Exit(kExitOk); });
  }
  Outcome<ExitCode> outcome = command.run(context);
  if (!outcome && outcome.error().of_etcd == EtcdExit::kError)
    outcome.error().of_etcd = habits.failed_request;
  if (!outcome || *outcome == kExitOk) return outcome;
  // Only a lock passes on the exit code of its command. Without one, a high code stands for a signal.
  const bool is_kept = context.command.empty() ? *outcome > exit_code_of_signal(0) : habits.name == "lock";
  return is_kept ? *outcome : static_cast<ExitCode>(EtcdExit::kError);
}

}  // namespace tools::kvctl::etcdctl
