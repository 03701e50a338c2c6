#include "tools/common/cli/help.h"

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <vector>

#include "libraft/base/edit_distance.h"
#include "tools/common/output/layout.h"

namespace tools {
namespace {

constexpr std::size_t kColumnMax = 28;

/// Formats a section of a help page: its title, and its lines indented by two spaces.
std::string section(std::string_view title, std::string_view lines) {
  return "\n" + std::string(title) + ":\n  " + boost::replace_all_copy(std::string(lines), "\n", "\n  ") +
         '\n';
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
  for (const OptionSpec& option : options)
    out += help_line(option_heading(option), explanation(option), width + 4);
  return out;
}

std::string exit_code_section(std::span<const ExitStatus> statuses) {
  constexpr std::size_t kMeaningColumn = 7;
  std::string out = "\nExit codes:\n";
  for (const ExitStatus& status : statuses)
    out += help_line(std::to_string(static_cast<int>(status.code)), status.meaning, kMeaningColumn);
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

std::string group_help(std::string_view program, std::string_view group,
                       std::span<const CommandSpec> commands) {
  const std::string begin = std::string(group) + ' ';
  std::string list;
  for (const CommandSpec& command : commands) {
    if (command.name.starts_with(begin)) list += help_line(command.name, command.summary);
  }
  if (list.empty()) return list;
  const std::string usage = std::string(program) + ' ' + begin + "COMMAND";
  return "Usage:\n  " + usage + " [OPTIONS] [ARGUMENTS]\n\nCommands:\n" + list + "\nRun \"" + usage +
         " --help\" for help on a command.\n";
}

std::string fit_help(std::string_view page, std::size_t columns) {
  constexpr std::size_t kFullLineMin = 60;  // a shorter line was ended on purpose
  constexpr std::size_t kWidthMax = 100;
  if (columns == 0) return std::string(page);
  columns = std::min(columns, kWidthMax);
  std::string out;
  std::string paragraph;
  bool is_example = false;
  while (!page.empty()) {
    const std::string_view line = page.substr(0, page.find('\n'));
    page.remove_prefix(std::min(line.size() + 1, page.size()));
    if (line.starts_with(' ')) {
      const std::size_t indent = std::min(line.find_first_not_of(' '), line.size());
      const std::size_t second = line.find_first_not_of(' ', line.find("  ", indent));
      const std::size_t label = second == std::string_view::npos ? indent : second;
      out += wrapped(line.substr(0, label), line.substr(label), is_example ? 0 : columns);
      continue;
    }
    is_example = line.starts_with("Example");
    paragraph.append(paragraph.empty() ? "" : " ").append(line);
    if (line.size() >= kFullLineMin && page.find_first_not_of(" \n") == 0) continue;
    out += wrapped("", paragraph, columns);
    paragraph.clear();
  }
  return out;
}

std::string help_line(std::string_view name, std::string_view summary, std::size_t column) {
  std::string line = "  " + std::string(name);
  line.resize(std::max(line.size() + 2, column), ' ');
  return line + std::string(summary) + '\n';
}

std::string_view nearest(std::string_view word, std::span<const std::string_view> known) {
  constexpr std::size_t kWordMax = 64;
  if (word.size() > kWordMax) return {};
  std::string_view best;
  // Something of the word must remain, or each letter would be similar to every other.
  std::size_t best_distance = std::min(word.size(), std::max<std::size_t>(1, word.size() / 3) + 1);
  for (const std::string_view candidate : known) {
    if (const std::size_t d = raft::edit_distance(word, candidate); d < best_distance) {
      best = candidate;
      best_distance = d;
    }
  }
  if (!best.empty() || word.size() < 3) return best;
  for (const std::string_view candidate : known) {
    if (candidate.starts_with(word)) return candidate;
  }
  return {};
}

std::unexpected<Failure> no_such_command(const std::string& name, std::string_view near,
                                         const std::string& advice) {
  return refuse(kExitUsage, "unknown command \"" + name + "\"; " +
                                (near.empty() ? advice : "did you mean \"" + std::string(near) + "\"?"));
}

}  // namespace tools
