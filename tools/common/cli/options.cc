#include "tools/common/cli/options.h"

#include <algorithm>
#include <boost/program_options.hpp>
#include <cstdlib>

#include "libraft/base/check.h"
#include "libraft/base/text.h"
#include "tools/common/cli/option_advice.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

namespace po = boost::program_options;

/// Reads the options at the beginning of a command line for Boost, and removes them there. Boost's own
/// parsers would take the word after a switch for its value, and accept neither --name= nor -n=VALUE. They
/// still collect the arguments, and report unknown options and missing values.
class OptionReader {
 public:
  explicit OptionReader(const OptionTables& tables) : tables_(tables) {}

  std::vector<po::option> operator()(std::vector<std::string>& words) const {
    const std::string word = words.front();
    if (word.size() < 2 || word[0] != '-' || word == "--") return {};
    words.erase(words.begin());
    if (word[1] != '-' && tables_.has_letters()) return read_letters(word, words);
    const auto equals = word.find('=');
    const std::size_t dashes = word[1] == '-' ? 2 : 1;
    const std::string name = word.substr(dashes, equals - dashes);
    const auto value = equals == std::string::npos ? std::nullopt : std::optional(word.substr(equals + 1));
    return {read_value(word, name, tables_.find(name), value, words)};
  }

 private:
  /// Reads options of one letter: -q, -qi, -w VALUE, -wVALUE, -w=VALUE.
  std::vector<po::option> read_letters(const std::string& word, std::vector<std::string>& next) const {
    std::vector<po::option> options;
    for (std::size_t i = 1; i < word.size(); ++i) {
      const OptionSpec* spec = tables_.find(word[i]);
      const std::string rest = word.substr(i + 1);
      const bool has_value =
          rest.starts_with('=') || (spec != nullptr && tables_.takes_value(*spec) && !rest.empty());
      const auto value = has_value ? std::optional(rest.substr(rest.starts_with('=') ? 1 : 0)) : std::nullopt;
      const std::string name(spec == nullptr ? "" : spec->name);
      options.push_back(read_value(spec == nullptr ? word : "-" + word.substr(i), name, spec, value, next));
      if (has_value || spec == nullptr) break;
    }
    return options;
  }

  /// `value` is what follows the option in the same word. `spec` is null if there is no such option.
  po::option read_value(const std::string& word, const std::string& name, const OptionSpec* spec,
                        const std::optional<std::string>& value, std::vector<std::string>& next) const {
    po::option option(spec == nullptr ? word : name, {});
    option.original_tokens = {word};
    if (value) {
      option.value = {*value};
    } else if (spec != nullptr && !tables_.takes_value(*spec)) {
      const bool is_switch = tables_.resolve(*spec).kind == ValueKind::kSwitch;
      const bool at_end = next.empty() || next.front().starts_with('-');
      option.value = {is_switch || at_end ? "true" : take_first(next)};
    } else if (spec != nullptr && !next.empty()) {
      option.value = {take_first(next)};
    }
    return option;
  }

  static std::string take_first(std::vector<std::string>& words) {
    std::string first = std::move(words.front());
    words.erase(words.begin());
    return first;
  }

  const OptionTables& tables_;
};

bool has_name(const OptionSpec& spec, std::string_view name) {
  if (!spec.name.ends_with('*')) return spec.name == name;
  return name.starts_with(spec.name.substr(0, spec.name.size() - 1));
}

/// Describing all options to Boost would take longer than a request.
bool may_occur(const OptionSpec& spec, const std::vector<std::string>& words) {
  return spec.letter != 0 || spec.name.ends_with('*') ||
         std::ranges::any_of(words, [&](const std::string& word) {
           return word.starts_with('-') && word.contains(spec.name);
         });
}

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
      if (text.empty() && spec.empty_is_default) return {};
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
  if (!error.lacks_value) return {kExitUsage, describe_unknown_option(error.option, tables)};
  const OptionSpec* const spec = tables.find(std::string_view(error.option).substr(2));
  return {kExitUsage, "the value of " + error.option + " is missing" +
                          (spec == nullptr ? ""
                                           : " (" + std::string(spec->placeholder) + ": " +
                                                 std::string(spec->help) + ")")};
}

/// Whether `word` is --, or plainly one of the options. A word such as -debug or -5 is not.
bool is_option_word(std::string_view word, const OptionTables& tables) {
  const std::string_view name = word.substr(0, word.find('='));
  if (name.starts_with("--")) return word == "--" || tables.find(name.substr(2)) != nullptr;
  return name.size() == 2 && name[0] == '-' && tables.find(name[1]) != nullptr;
}

/// An empty variable without quotes leaves no word, so its option would take the next one for its value.
/// The message does not repeat that word, which may be a password after all.
Outcome<void> check_no_option_is_swallowed(const std::vector<std::string>& words,
                                           const OptionTables& tables) {
  for (auto rest = words; !rest.empty() && rest.front() != "--";) {
    const std::size_t before = rest.size();
    const auto options = OptionReader(tables)(rest);
    if (options.empty()) {
      rest.erase(rest.begin());
    } else if (before - rest.size() == 2 && is_option_word(options.back().value.front(), tables)) {
      const std::string name = "--" + options.back().string_key;
      return refuse_usage("the value of " + name + " is missing; if it is the next word, write " + name +
                          "=VALUE");
    }
  }
  return {};
}

/// Checks a value, and adds it to `settings`.
Outcome<void> set(const OptionSpec& spec, Setting setting, const OptionTables& tables, Settings& settings) {
  const OptionSpec& resolved = tables.resolve(spec);
  if (resolved.kind == ValueKind::kSwitch) {  // the spellings of Go, and therefore of etcdctl
    if (!find_choice(setting.value, "true|t|1").empty()) setting.value = "true";
    if (!find_choice(setting.value, "false|f|0").empty()) setting.value = "false";
  }
  if (const auto number = parse_measured(setting.value, resolved.measure))
    setting.value = std::to_string(*number);
  if (const std::string error = find_value_error(resolved, setting.value); !error.empty()) {
    return refuse(Failure{kExitUsage,
                          "invalid value \"" + setting.value + "\" for --" + std::string(spec.name) + ": " +
                              error + std::string(other_forms(resolved.measure)),
                          resolved.kind == ValueKind::kChoice ? EtcdExit::kBadFeature : EtcdExit::kError});
  }
  if (resolved.kind == ValueKind::kChoice) setting.value = find_choice(setting.value, resolved.choices);
  // An option that the help shows as --name ITEM,... can be repeated, and its lists add up.
  if (const auto earlier = settings.find(resolved.name);
      earlier != settings.end() && resolved.placeholder.ends_with(",..."))
    setting.value = earlier->second.value + "," + setting.value;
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

std::optional<std::int64_t> parse_measured(std::string_view text, Measure measure) {
  using namespace std::chrono_literals;
  if (measure == Measure::kNone) return std::nullopt;
  if (measure == Measure::kBytes) return parse_size(text);
  const auto duration = parse_duration_with_unit(text);
  const std::chrono::milliseconds unit = measure == Measure::kDays      ? 86'400'000ms
                                         : measure == Measure::kSeconds ? 1000ms
                                                                        : 1ms;
  if (!duration || *duration % unit != 0ns) return std::nullopt;
  return *duration / unit;
}

std::string_view other_forms(Measure measure) {
  switch (measure) {
    case Measure::kNone:
      break;
    case Measure::kBytes:
      return " (bytes, or with a unit: 500kB, 8MiB)";
    case Measure::kMilliseconds:
      return " (milliseconds, or with a unit: 300ms, 2s)";
    case Measure::kSeconds:
      return " (seconds, or with a unit: 90s, 7d)";
    case Measure::kDays:
      return " (days, or with a unit: 48h, 2w)";
  }
  return "";
}

const OptionSpec* OptionTables::find(std::string_view name) const {
  for (const OptionSpec& spec : all()) {
    if (has_name(spec, name)) return &spec;
  }
  return nullptr;
}

const OptionSpec* OptionTables::find(char letter) const {
  for (const OptionSpec& spec : all()) {
    if (letter != 0 && spec.letter == letter) return &spec;
  }
  return nullptr;
}

bool OptionTables::has_letters() const {
  return std::ranges::any_of(all(), [](const OptionSpec& spec) { return spec.letter != 0; });
}

const OptionSpec& OptionTables::resolve(const OptionSpec& spec) const {
  const OptionSpec* resolved = spec.alias_of.empty() ? nullptr : find(spec.alias_of);
  return resolved == nullptr ? spec : *resolved;
}

std::vector<std::string_view> OptionTables::names() const {
  std::vector<std::string_view> names;
  for (const OptionSpec& spec : all()) {
    if (find(spec.name) == &spec) names.push_back(spec.name);
  }
  return names;
}

std::expected<std::vector<CommandLineItem>, CommandLineError> read_command_line(
    const std::vector<std::string>& words, const OptionTables& tables) {
  namespace style = po::command_line_style;
  try {
    // For Boost, all options have a value, because OptionReader gives one to switches.
    po::options_description description;
    for (const OptionSpec& spec : tables.all()) {
      if (!may_occur(spec, words) || tables.find(spec.name) != &spec) continue;
      description.add_options()(std::string(spec.name).c_str(),
                                po::value<std::string>());  // it owns the value
    }
    const auto result = po::command_line_parser(words)
                            .options(description)
                            .style(style::unix_style & ~style::allow_guessing)
                            .extra_style_parser(OptionReader(tables))
                            .run();
    std::vector<CommandLineItem> items;
    for (const po::option& option : result.options) {
      const bool is_option = !option.string_key.empty();
      items.push_back({.option = is_option ? tables.find(option.string_key) : nullptr,
                       .name = option.string_key,
                       .value = option.value.empty() ? "" : option.value.front()});
    }
    return items;
  } catch (const po::unknown_option& error) {
    return std::unexpected(CommandLineError{.option = error.get_option_name()});
  } catch (const po::error_with_option_name& error) {
    return std::unexpected(CommandLineError{.option = error.get_option_name(), .lacks_value = true});
  }
}

std::vector<std::string> write_command_line(std::span<const CommandLineItem> items) {
  std::vector<std::string> words;
  for (const CommandLineItem& item : items) {
    if (item.option != nullptr) words.push_back("--" + item.name + "=" + item.value);
  }
  words.emplace_back("--");
  for (const CommandLineItem& item : items) {
    if (item.option == nullptr) words.push_back(item.value);
  }
  return words;
}

std::vector<std::size_t> find_arguments(const std::vector<std::string>& words, const OptionTables& tables,
                                        std::size_t count_max) {
  std::vector<std::size_t> positions;
  for (auto rest = words; !rest.empty() && positions.size() < count_max && rest.front() != "--";) {
    if (!OptionReader(tables)(rest).empty()) continue;
    positions.push_back(words.size() - rest.size());
    rest.erase(rest.begin());
  }
  return positions;
}

std::vector<OptionWord> find_options(const std::vector<std::string>& words, const OptionTables& tables) {
  std::vector<OptionWord> found;
  for (auto rest = words; !rest.empty() && rest.front() != "--";) {
    std::string word = rest.front();
    const auto options = OptionReader(tables)(rest);
    if (options.empty()) {
      rest.erase(rest.begin());
    } else {
      found.push_back({std::move(word), tables.find(options.back().string_key) != nullptr});
    }
  }
  return found;
}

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
  for (const OptionSpec& spec : tables.all()) {
    if (!spec.alias_of.empty()) continue;
    settings_.try_emplace(std::string(spec.name), Setting{std::string(spec.default_value), ""});
  }
}

const Setting& ParsedOptions::find(std::string_view name) const {
  if (!exists(name)) raft::check_failed("the option --" + std::string(name) + " exists", __FILE__, __LINE__);
  return settings_.find(name)->second;
}

void ParsedOptions::set(std::string_view name, Setting setting) {
  RAFT_CHECK(exists(name));
  settings_.find(name)->second = std::move(setting);
}

std::int64_t ParsedOptions::number(std::string_view name) const {
  return parse_integer(text(name)).value_or(0);
}

std::chrono::nanoseconds ParsedOptions::duration(std::string_view name) const {
  return parse_duration(text(name)).value_or(std::chrono::nanoseconds(0));
}

Outcome<ParsedOptions> parse_options(const OptionTables& tables, const std::vector<std::string>& words,
                                     const Environment& environment,
                                     std::span<const std::string_view> prefixes) {
  TRY(check_no_option_is_swallowed(words, tables));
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
  for (const OptionSpec& spec : tables.common()) {
    if (settings.contains(tables.resolve(spec).name)) continue;
    const auto variable = find_variable(environment, prefixes, spec.name);
    if (!variable) continue;
    if (auto outcome = set(spec, *variable, tables, settings); !outcome)
      return refuse(Failure{kExitUsage,
                            "environment variable " + variable->origin + ": " + outcome.error().text,
                            outcome.error().of_etcd});
  }
  return ParsedOptions(std::move(settings), tables, std::move(arguments));
}

}  // namespace tools
