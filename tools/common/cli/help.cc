#include "tools/common/cli/help.h"

#include <algorithm>

namespace tools {
namespace {

constexpr std::size_t kColumnMax = 28;
constexpr std::size_t kCommandColumn = 26;

/// Formats a section of a help page: its title, and its lines indented by two spaces.
std::string section(std::string_view title, std::string_view lines) {
  std::string out = "\n" + std::string(title) + ":\n";
  while (!lines.empty()) {
    const auto end = std::min(lines.find('\n'), lines.size());
    out += "  ";
    out += lines.substr(0, end);
    out += '\n';
    lines.remove_prefix(std::min(end + 1, lines.size()));
  }
  return out;
}

/// Returns `--name VALUE`, preceded by the one-letter form if the option has one.
std::string option_heading(const OptionSpec& option) {
  std::string text = option.letter == 0 ? "" : std::string("-") + option.letter + ", ";
  text += "--" + std::string(option.name);
  if (!option.placeholder.empty()) text += ' ' + std::string(option.placeholder);
  return text;
}

std::string explanation(const OptionSpec& option) {
  if (!option.alias_of.empty()) return "the same as --" + std::string(option.alias_of);
  std::string text(option.help);
  if (!option.default_value.empty()) text += " (default: " + std::string(option.default_value) + ")";
  return text;
}

}  // namespace

std::string option_list(std::span<const OptionSpec> options) {
  std::size_t width = 0;
  for (const OptionSpec& option : options) width = std::max(width, option_heading(option).size());
  width = std::min(width, kColumnMax);
  std::string out;
  for (const OptionSpec& option : options) {
    std::string line = "  " + option_heading(option);
    line.resize(std::max(line.size() + 2, width + 4), ' ');
    out += line + explanation(option) + '\n';
  }
  return out;
}

std::string command_help(std::string_view program, const CommandSpec& command, std::string_view hint) {
  std::string usage = std::string(program) + ' ' + std::string(command.name);
  if (!command.options.empty()) usage += " [OPTIONS]";
  if (!command.arguments.empty()) usage += ' ' + std::string(command.arguments);
  std::string out = std::string(command.summary) + ".\n" + section("Usage", usage);
  if (!command.details.empty()) out += '\n' + std::string(command.details) + '\n';
  if (!command.options.empty()) out += "\nOptions:\n" + option_list(command.options);
  if (!command.examples.empty()) out += section("Examples", command.examples);
  if (!hint.empty()) out += '\n' + std::string(hint) + '\n';
  return out;
}

std::string command_line(std::string_view name, std::string_view summary) {
  std::string line = "  " + std::string(name);
  line.resize(std::max(line.size() + 2, kCommandColumn), ' ');
  return line + std::string(summary) + '\n';
}

}  // namespace tools
