#include "tools/common/cli/options.h"

#include <algorithm>
#include <cstdlib>

#include "libraft/base/check.h"
#include "libraft/base/text.h"
#include "tools/common/cli/option_tables.h"
#include "tools/common/cli/suggestion.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/units.h"

namespace tools {
namespace {

/// Returns the element of `choices` that equals `text`, ignoring case, or an empty string if there is none.
std::string_view find_choice(std::string_view text, std::string_view choices) {
  for (const std::string_view choice : split_list(choices, '|')) {
    if (raft::lower_case(std::string(choice)) == raft::lower_case(std::string(text))) return choice;
  }
  return {};
}

/// Returns what is wrong with `text` as a value of `spec`, or an empty string if it is valid.
std::string find_value_error(const OptionSpec& spec, std::string_view text) {
  switch (spec.kind) {
    case ValueKind::kText:
    case ValueKind::kUnknown:
      return {};
    case ValueKind::kSwitch:
      return text == "true" || text == "false" ? "" : "must be true or false";
    case ValueKind::kNumber:
      return parse_integer(text) ? "" : "must be an integer";
    case ValueKind::kCount:
      return parse_integer(text).value_or(-1) >= 0 ? "" : "must be an integer of 0 or more";
    case ValueKind::kDuration:
      return parse_duration(text) ? "" : "must be a duration such as 300ms, 5s or 1m30s";
    case ValueKind::kChoice:
      return find_choice(text, spec.choices).empty() ? "must be one of " + std::string(spec.choices) : "";
  }
  return {};
}

std::string variable_name(std::string_view prefix, std::string_view option) {
  std::string name = raft::upper_case(std::string(option));
  std::ranges::replace(name, '-', '_');
  return std::string(prefix) + name;
}

Failure describe(const CommandLineError& error, const OptionTables& tables) {
  if (error.lacks_value)
    return {kExitUsage, "the required argument for option '" + error.option + "' is missing"};
  const std::string_view word = std::string_view(error.option).substr(0, error.option.find('='));
  std::string text = "unknown option " + std::string(word);
  if (word.starts_with("--")) {
    const std::string_view near = nearest(word.substr(2), tables.names());
    if (!near.empty()) text += "; did you mean --" + std::string(near) + "?";
  } else {
    text += "; write -- before an argument that starts with -";
  }
  return {kExitUsage, text};
}

/// Checks a value, and adds it to `settings`.
Outcome<void> set(const OptionSpec& spec, Setting setting, const OptionTables& tables, Settings& settings) {
  const OptionSpec& resolved = tables.resolve(spec);
  if (resolved.kind == ValueKind::kSwitch) {  // the spellings of Go, and therefore of etcdctl
    if (!find_choice(setting.value, "true|t|1").empty()) setting.value = "true";
    if (!find_choice(setting.value, "false|f|0").empty()) setting.value = "false";
  }
  if (const std::string error = find_value_error(resolved, setting.value); !error.empty()) {
    return refuse_usage("invalid value \"" + setting.value + "\" for --" + std::string(spec.name) + ": " +
                        error);
  }
  if (resolved.kind == ValueKind::kChoice) setting.value = find_choice(setting.value, resolved.choices);
  settings.insert_or_assign(std::string(resolved.name), std::move(setting));
  return {};
}

ArgumentCount count_arguments(std::string_view usage) {
  if (usage.empty()) return {};
  const auto words = split_list(usage, ' ');
  const auto required = std::ranges::count_if(words, [](auto word) { return !word.starts_with('['); });
  return {.min = static_cast<std::size_t>(required), .max = words.size()};
}

}  // namespace

Outcome<void> check_arguments(std::string_view program, const CommandSpec& command, std::size_t count) {
  const auto [min, max] = command.argument_count.value_or(count_arguments(command.arguments));
  if (count >= min && count <= max) return {};
  std::string usage = std::string(program) + " " + std::string(command.name);
  if (!command.arguments.empty()) usage += " " + std::string(command.arguments);
  return refuse_usage((count < min ? "missing arguments; usage: " : "too many arguments; usage: ") + usage);
}

std::optional<std::string> process_environment(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

std::optional<Setting> find_variable(const Environment& environment,
                                     std::span<const std::string_view> prefixes, std::string_view option) {
  for (const std::string_view prefix : prefixes) {
    std::string name = variable_name(prefix, option);
    auto value = environment(name);
    if (value && !value->empty()) return Setting{std::move(*value), std::move(name)};
  }
  return std::nullopt;
}

ParsedOptions::ParsedOptions(Settings settings, const OptionTables& tables,
                             std::vector<std::string> arguments)
    : settings_(std::move(settings)), arguments_(std::move(arguments)) {
  for (const auto table : {tables.own(), tables.common()}) {
    for (const OptionSpec& spec : table) {
      if (!spec.alias_of.empty()) continue;
      settings_.try_emplace(std::string(spec.name), Setting{std::string(spec.default_value), ""});
    }
  }
}

const Setting& ParsedOptions::find(std::string_view name) const {
  if (!exists(name)) raft::check_failed("the option --" + std::string(name) + " exists", __FILE__, __LINE__);
  return settings_.find(name)->second;
}

bool ParsedOptions::is_set(std::string_view name) const {
  return !find(name).origin.empty();
}

bool ParsedOptions::is_on(std::string_view name) const {
  return text(name) == "true";
}

std::string ParsedOptions::text(std::string_view name) const {
  return find(name).value;
}

std::int64_t ParsedOptions::number(std::string_view name) const {
  return parse_integer(text(name)).value_or(0);
}

std::chrono::nanoseconds ParsedOptions::duration(std::string_view name) const {
  return parse_duration(text(name)).value_or(std::chrono::nanoseconds(0));
}

Outcome<ParsedOptions> OptionParser::parse(const std::vector<std::string>& words,
                                           const Environment& environment,
                                           std::span<const std::string_view> prefixes) const {
  const OptionTables tables(own_, common_);
  auto items = read_command_line(words, tables);
  if (!items) return refuse(describe(items.error(), tables));
  Settings settings;
  std::vector<std::string> arguments;
  for (CommandLineItem& item : *items) {
    if (item.option == nullptr) {
      arguments.push_back(std::move(item.value));
    } else {
      TRY(set(*item.option, {std::move(item.value), "--" + item.name}, tables, settings));
    }
  }
  for (const OptionSpec& spec : common_) {
    if (settings.contains(tables.resolve(spec).name)) continue;
    const auto variable = find_variable(environment, prefixes, spec.name);
    if (!variable) continue;
    if (auto outcome = set(spec, *variable, tables, settings); !outcome)
      return refuse_usage("environment variable " + variable->origin + ": " + outcome.error().text);
  }
  return ParsedOptions(std::move(settings), tables, std::move(arguments));
}

}  // namespace tools
