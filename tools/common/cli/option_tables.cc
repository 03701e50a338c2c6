#include "tools/common/cli/option_tables.h"

#include <algorithm>
#include <boost/program_options.hpp>
#include <optional>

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
      const std::string written = "-" + word.substr(i);
      options.push_back(
          read_value(written, spec == nullptr ? written : std::string(spec->name), spec, value, next));
      if (has_value || spec == nullptr) break;
    }
    return options;
  }

  /// `value` is what follows the option in the same word. `spec` is null if there is no such option.
  po::option read_value(const std::string& word, const std::string& name, const OptionSpec* spec,
                        const std::optional<std::string>& value, std::vector<std::string>& next) const {
    po::option option(name, {});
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

/// Describes the options to Boost. All of them have a value there, because OptionReader gives one to
/// switches.
po::options_description describe(const OptionTables& tables) {
  po::options_description description;
  for (const std::string_view name : tables.names()) {
    auto* value = po::value<std::string>();  // freed by the description
    description.add_options()(std::string(name).c_str(), value);
  }
  return description;
}

bool has_name(const OptionSpec& spec, std::string_view name) {
  if (!spec.name.ends_with('*')) return spec.name == name;
  return name.starts_with(spec.name.substr(0, spec.name.size() - 1));
}

}  // namespace

const OptionSpec* OptionTables::find(std::string_view name) const {
  for (const auto table : {own_, common_}) {
    const auto found =
        std::ranges::find_if(table, [name](const OptionSpec& spec) { return has_name(spec, name); });
    if (found != table.end()) return &*found;
  }
  return nullptr;
}

const OptionSpec* OptionTables::find(char letter) const {
  for (const auto table : {own_, common_}) {
    const auto found = std::ranges::find(table, letter, &OptionSpec::letter);
    if (letter != 0 && found != table.end()) return &*found;
  }
  return nullptr;
}

bool OptionTables::has_letters() const {
  const auto has_letter = [](const OptionSpec& spec) { return spec.letter != 0; };
  return std::ranges::any_of(own_, has_letter) || std::ranges::any_of(common_, has_letter);
}

const OptionSpec& OptionTables::resolve(const OptionSpec& spec) const {
  const OptionSpec* resolved = spec.alias_of.empty() ? nullptr : find(spec.alias_of);
  return resolved == nullptr ? spec : *resolved;
}

std::vector<std::string_view> OptionTables::names() const {
  std::vector<std::string_view> names;
  for (const OptionSpec& spec : own_) names.push_back(spec.name);
  for (const OptionSpec& spec : common_) {
    if (find(spec.name) == &spec) names.push_back(spec.name);
  }
  return names;
}

std::expected<std::vector<CommandLineItem>, CommandLineError> read_command_line(
    const std::vector<std::string>& words, const OptionTables& tables) {
  namespace style = po::command_line_style;
  try {
    const auto description = describe(tables);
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

std::vector<std::size_t> find_arguments(const std::vector<std::string>& words,
                                        std::span<const OptionSpec> common, std::size_t count_max) {
  const OptionTables tables({}, common);
  std::vector<std::size_t> positions;
  for (std::size_t i = 0; i < words.size() && positions.size() < count_max && words[i] != "--"; ++i) {
    const std::string& word = words[i];
    if (word.size() < 2 || word[0] != '-') {
      positions.push_back(i);
      continue;
    }
    const OptionSpec* spec = word[1] == '-' ? tables.find(std::string_view(word).substr(2)) : nullptr;
    // Of several letters, only the last one can have its value in the next word.
    for (std::size_t at = 1; word[1] != '-' && at < word.size(); ++at) {
      const OptionSpec* letter = tables.find(word[at]);
      if (at + 1 == word.size()) spec = letter;
      if (letter == nullptr || tables.takes_value(*letter)) break;
    }
    if (spec != nullptr && tables.takes_value(*spec)) ++i;
  }
  return positions;
}

}  // namespace tools
