#include "tools/kvctl/keys/slips.h"

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <utility>

#include "libraft/base/text.h"
#include "libraft/base/url.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/cluster/identity.h"
#include "tools/kvctl/keys/requests.h"

namespace tools::kvctl {
namespace {

/// A command line, or a request in a transaction.
struct TypedRequest {
  const CommandSpec& command;
  const ParsedOptions& options;
  std::size_t arguments_before_separator = 0;
  bool follows_etcd = false;

  [[nodiscard]] bool is_on(std::string_view name) const {
    return options.exists(name) && options.is_on(name);
  }
  /// The words of the usage that stand for arguments, such as KEY and [RANGE_END].
  [[nodiscard]] std::vector<std::string_view> placeholders() const {
    auto words = raft::split_list(command.arguments, ' ');
    words.erase(std::ranges::find_if(words, [](auto word) { return word.ends_with("--"); }), words.end());
    return words;
  }
};

/// Removes the dashes at the beginning of `word`, including those that word processors and web pages make of
/// the dashes of an option.
std::string_view without_dashes(std::string_view word) {
  for (const std::string_view dash : {"-", "\u2010", "\u2011", "\u2013", "\u2014", "\u2212"}) {
    if (word.starts_with(dash)) return without_dashes(word.substr(dash.size()));
  }
  return word;
}

/// Finds an option with typographic dashes, or a switch without any.
std::optional<Slip> find_mistyped_option(const TypedRequest& typed) {
  if (typed.is_on("literal")) return std::nullopt;
  const auto& arguments = typed.options.arguments();
  const auto required =
      std::ranges::count_if(typed.placeholders(), [](auto word) { return !word.starts_with('['); });
  // A plain word can only have been meant as a switch if the request is complete without it.
  const bool may_lack_dashes = !typed.follows_etcd && std::cmp_greater(arguments.size(), required);
  const OptionTables all{typed.command.options, common_options()};
  const OptionTables own{typed.command.options, {}};
  for (std::size_t i = 0; i < std::min(arguments.size(), typed.arguments_before_separator); ++i) {
    const std::string word(without_dashes(arguments[i]));
    const std::string name = word.substr(0, word.find('='));
    const OptionSpec* const option = word == arguments[i] ? own.find(word) : all.find(name);
    if (option == nullptr) continue;
    if (word == arguments[i] && (!may_lack_dashes || own.takes_value(*option) || typed.is_on(word))) continue;
    Slip slip{"an argument looks like the option --" + name +
              "; if it is an argument, write -- before them all"};
    if (all.takes_value(*option) || typed.arguments_before_separator < arguments.size()) return slip;
    slip.text += ". For the option";
    slip.remedies = {{{"--" + word}, arguments}};
    slip.remedies[0].arguments.erase(slip.remedies[0].arguments.begin() + static_cast<std::ptrdiff_t>(i));
    return slip;
  }
  return std::nullopt;
}

/// Finds a key or another name that is empty, or has white space at one end.
std::optional<Slip> find_odd_name(const TypedRequest& typed) {
  constexpr auto kNames = std::to_array<std::string_view>({"KEY", "RANGE_END", "PREFIX", "NAME", "ROLE"});
  const auto placeholders = typed.placeholders();
  CommandWords names = typed.options.arguments();
  for (std::size_t i = 0; i < names.size() && !placeholders.empty(); ++i) {
    const std::string_view placeholder = placeholders[std::min(i, placeholders.size() - 1)];
    const auto* const kind =
        std::ranges::find_if(kNames, [placeholder](auto name) { return placeholder.contains(name); });
    if (kind == kNames.end()) continue;
    if (placeholder.contains(":PASSWORD") && !typed.is_on("no-password"))
      names[i] = names[i].substr(0, names[i].find(':'));
    // An empty prefix stands for all keys. The commands that take one decide whether that needs --all.
    const bool may_be_prefix = *kind == "PREFIX" || (*kind == "KEY" && typed.options.exists("prefix"));
    if (names[i].empty() && !may_be_prefix) return Slip{std::string(*kind) + " is empty"};
    if (i < typed.arguments_before_separator && has_outer_white_space(names[i]))
      return Slip{quote(names[i]) + " begins or ends with white space. If you mean that",
                  {{{}, names, true}}};
  }
  return std::nullopt;
}

/// For put and cas: other programs take @FILE for the content of a file, and it cannot be told from a text.
std::optional<Slip> find_at_sign(const TypedRequest& typed) {
  if (typed.is_on("literal")) return std::nullopt;
  const auto& arguments = typed.options.arguments();
  Remedy from_files{{}, {arguments[0]}};
  for (std::size_t i = 1; i < arguments.size(); ++i) {
    const char* const option = typed.command.name == "put"                   ? "--value-file="
                               : i == 1 && !typed.options.is_set("old-file") ? "--old-file="
                                                                             : "--new-file=";
    if (arguments[i].starts_with('@')) {
      from_files.options.push_back(option + arguments[i].substr(1));
    } else {
      from_files.arguments.push_back(arguments[i]);
    }
  }
  if (from_files.options.empty()) return std::nullopt;
  Slip slip{"a value that begins with @ can be a text, which needs --literal, or name a file. Choose one",
            {from_files}};
  // --literal would also turn standard input into a dash.
  if (std::ranges::count(arguments, "-") == 0) slip.remedies.push_back({{"--literal"}, arguments});
  return slip;
}

std::optional<Slip> find_implied_range(const TypedRequest& typed) {
  const auto& arguments = typed.options.arguments();
  const bool is_confirmed = typed.is_on("range");
  if (arguments.size() != 2)
    return is_confirmed ? std::optional(Slip{"--range needs two arguments, KEY and RANGE_END"})
                        : std::nullopt;
  const auto range = key_range(typed.options, arguments);
  if (!range) return std::nullopt;  // the command says why
  const std::string one_key = "del takes one key; delete each key with its own del";
  if (range->key.empty()) return Slip{"KEY is empty"};
  if (range->range_end <= range->key && range->range_end != std::string(1, '\0'))
    return Slip{is_confirmed ? "the range is empty: RANGE_END must be greater than KEY" : one_key};
  if (is_confirmed) return std::nullopt;
  return Slip{one_key + ". To delete all keys from " + quote(range->key) + " up to, but not including, " +
                  quote(range->range_end),
              {{{"--range"}, arguments}}};
}

std::optional<Slip> find_permission_for_all_keys(const TypedRequest& typed) {
  const auto& arguments = typed.options.arguments();
  if (arguments.size() == 3 && !typed.is_on("prefix") && !typed.is_on("from-key"))
    return Slip{"KEY is empty"};
  if (typed.is_on("all")) return std::nullopt;
  return Slip{std::string("KEY is empty, so the permission would be for all keys") +
                  (arguments.size() > 3 ? " before RANGE_END" : "") + ". If you mean that",
              {{{"--all"}, arguments}}};
}

std::optional<Slip> find_wildcard_in_permission(const TypedRequest& typed) {
  const auto& arguments = typed.options.arguments();
  const std::string& key = arguments[2];
  if (!key.contains('*') || typed.arguments_before_separator <= 2) return std::nullopt;
  Slip slip{"a permission has no wildcards. For a key with a *", {{{}, arguments, true}}};
  if (key.find('*') + 1 < key.size() || arguments.size() > 3 || typed.is_on("from-key")) return slip;
  slip.text = "a permission has no wildcards. For the prefix before the *, or else for a key with a *";
  Remedy as_prefix{{}, {arguments[0], arguments[1], key.substr(0, key.size() - 1)}};
  if (!typed.is_on("prefix")) as_prefix.options = {"--prefix"};
  slip.remedies.insert(slip.remedies.begin(), as_prefix);
  return slip;
}

std::optional<Slip> find_slip(const TypedRequest& typed, bool only_reads) {
  const std::string_view name = typed.command.name;
  const auto& arguments = typed.options.arguments();
  if (only_reads)
    return typed.command.arguments.contains("RANGE_END") ? find_mistyped_option(typed) : std::nullopt;
  if (auto slip = find_mistyped_option(typed)) return slip;
  if (name == "put" && arguments.size() > 2) {
    return Slip{"too many arguments; a value with spaces needs quotes. To store all these words",
                {{{}, {arguments[0], raft::joined(std::span(arguments).subspan(1), " ")}}}};
  }
  if (typed.follows_etcd) return std::nullopt;
  if (name == "user passwd" && typed.arguments_before_separator > 0 && arguments[0].contains(':'))
    return Slip{"give only NAME, and kvctl asks for the password; write -- before a name with a colon"};
  if (auto slip = find_odd_name(typed)) return slip;
  if ((name == "put" || name == "cas") && !arguments.empty()) return find_at_sign(typed);
  if (name == "del") return find_implied_range(typed);
  if (name != "role grant-permission") return std::nullopt;
  return arguments[2].empty() ? find_permission_for_all_keys(typed) : find_wildcard_in_permission(typed);
}

/// Returns the corrected request, from its name on. Passwords are left out, so that it asks for them.
CommandWords words_of(const TypedRequest& typed, const Slip& slip, const Remedy& remedy) {
  CommandWords words;
  for (const std::string_view word : raft::split_list(typed.command.name, ' ')) words.emplace_back(word);
  for (const OptionSpec& option : typed.command.options) {
    if (!option.alias_of.empty() || !typed.options.is_set(option.name) || option.name == slip.wrong_option)
      continue;
    const bool is_switch = option.kind == ValueKind::kSwitch;
    if (!is_switch && option.name.ends_with("password")) continue;
    std::string value = typed.options.text(option.name);
    if (option.name.ends_with("user")) value = value.substr(0, value.find(':'));
    words.push_back("--" + std::string(option.name) + (is_switch && value == "true" ? "" : "=" + value));
  }
  words.insert(words.end(), remedy.options.begin(), remedy.options.end());
  const auto looks_like_option = [](const std::string& word) { return word.starts_with('-') && word != "-"; };
  if (remedy.needs_separator || typed.arguments_before_separator < typed.options.arguments().size() ||
      std::ranges::any_of(remedy.arguments, looks_like_option))
    words.emplace_back("--");
  words.insert(words.end(), remedy.arguments.begin(), remedy.arguments.end());
  return words;
}

TypedRequest command_line_of(const Context& context, const CommandSpec& command) {
  return {command, context.options, context.arguments_before_separator, context.io.follows_etcd};
}

}  // namespace

bool has_outer_white_space(std::string_view name) {
  constexpr auto kWhiteSpace = std::to_array<std::string_view>({" ", "\t", "\r", "\n", "\u00a0"});
  return std::ranges::any_of(kWhiteSpace, [name](std::string_view space) {
    return name.starts_with(space) || name.ends_with(space);
  });
}

bool names_input(const ParsedOptions& options, std::size_t position, std::size_t arguments_before_separator) {
  return position < options.arguments().size() && options.arguments()[position] == "-" &&
         !options.is_on("literal") && position != arguments_before_separator;
}

std::unexpected<Failure> refuse_slip(const Context& context, const CommandSpec& command, const Slip& slip) {
  if (slip.remedies.empty()) return refuse_usage(slip.text);
  Advice advice{slip.text + ", run"};
  for (const Remedy& remedy : slip.remedies) {
    CommandWords words = words_of(command_line_of(context, command), slip, remedy);
    if (!context.command.empty() || (command.runs_command && remedy.needs_separator))
      words.emplace_back("--");
    words.insert(words.end(), context.command.begin(), context.command.end());
    advice.commands.push_back(guarded_command(words));
  }
  return refuse_usage(
      advice_message(advice, {context.cluster_options, cluster_id_of(context.client).value_or(0)}));
}

Outcome<void> check_for_slips(const Context& context, const CommandSpec& command, bool only_reads) {
  const auto slip = find_slip(command_line_of(context, command), only_reads);
  return slip ? refuse_slip(context, command, *slip) : Outcome<void>();
}

Outcome<void> check_for_slips(const CommandSpec& request, const std::vector<std::string>& words,
                              const ParsedOptions& parsed, bool follows_etcd) {
  const TypedRequest typed{request, parsed, find_arguments(words, {request.options, {}}, words.size()).size(),
                           follows_etcd};
  auto slip = find_slip(typed, request.name == "get");
  if (!slip && request.name == "put" && !follows_etcd &&
      names_input(parsed, 1, typed.arguments_before_separator))
    slip = Slip{"standard input has the transaction, not the value. For a dash",
                {{{"--literal"}, parsed.arguments()}}};
  if (!slip) return {};
  if (slip->remedies.empty()) return refuse_usage(slip->text);
  const auto line_of = [&](const Remedy& remedy) {
    return raft::joined(words_of(typed, *slip, remedy), " ",
                        [](const std::string& word) { return is_plain_word(word) ? word : quote(word); });
  };
  return refuse_usage(slip->text + ", write: " + raft::joined(slip->remedies, "; or: ", line_of));
}

}  // namespace tools::kvctl
