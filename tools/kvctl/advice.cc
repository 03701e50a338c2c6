#include "tools/kvctl/advice.h"

#include <algorithm>
#include <utility>

#include "libraft/base/text.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/keys/slips.h"

namespace tools::kvctl {
namespace {

CommandWords complete_words(const AdvisedCommand& command, const AdvisedCluster& cluster) {
  CommandWords words = command.words;
  if (command.scope == AdvisedCommand::Scope::kNoCluster) return words;
  CommandWords added = cluster.options;
  std::erase_if(added, [&words](const std::string& option) {
    const std::string name = option.substr(0, option.find('='));
    return std::ranges::count(words, name) > 0;
  });
  if (command.scope == AdvisedCommand::Scope::kOnlyThisCluster)
    added.push_back("--expect-cluster=" + (cluster.id == 0 ? "ID" : id_text(cluster.id)));
  words.insert(std::ranges::find(words, "--"), added.begin(), added.end());
  return words;
}

std::string line_for_shell(const AdvisedCommand& command, const AdvisedCluster& cluster) {
  return raft::joined(complete_words(command, cluster), " ", shell_word);
}

std::string commands_in_one_line(const Advice& advice, const AdvisedCluster& cluster) {
  const auto line_of = [&cluster](const AdvisedCommand& command) { return line_for_shell(command, cluster); };
  // A change must not follow a failure. Other commands show what is wrong, and often fail for that reason.
  const bool is_guarded = std::ranges::count(advice.commands, AdvisedCommand::Scope::kOnlyThisCluster,
                                             &AdvisedCommand::scope) > 0;
  return raft::joined(advice.commands, is_guarded ? " && " : "; ", line_of);
}

std::string prose_of(const Advice& advice) {
  if (advice.machine.empty()) return advice.text;
  return advice.text + (advice.text.empty() ? "on " : ". On ") + advice.machine;
}

}  // namespace

AdvisedCommand local_command(CommandWords words) {
  return {.words = std::move(words), .scope = AdvisedCommand::Scope::kNoCluster};
}

AdvisedCommand kvctl_command(const CommandWords& name, const CommandWords& arguments) {
  CommandWords words{"kvctl"};
  words.insert(words.end(), name.begin(), name.end());
  const auto needs_separator = [](auto& word) {
    return word.starts_with('-') || has_outer_white_space(word);
  };
  if (std::ranges::any_of(arguments, needs_separator)) words.emplace_back("--");
  words.insert(words.end(), arguments.begin(), arguments.end());
  return {.words = std::move(words), .scope = AdvisedCommand::Scope::kCluster};
}

AdvisedCommand guarded_command(const CommandWords& name, const CommandWords& arguments) {
  AdvisedCommand command = kvctl_command(name, arguments);
  command.scope = AdvisedCommand::Scope::kOnlyThisCluster;
  return command;
}

bool is_plain_word(std::string_view text) {
  return shell_word(text) == text;
}

std::string advice_lines(std::string_view label, const Advice& advice, const AdvisedCluster& cluster,
                         std::size_t columns) {
  std::string lines =
      wrapped(label, printable(prose_of(advice)) + (advice.commands.empty() ? "" : ":"), columns);
  for (const AdvisedCommand& command : advice.commands)
    lines.append(width_of(label) + 2, ' ').append(line_for_shell(command, cluster)).push_back('\n');
  return lines;
}

std::string advice_message(const Advice& advice, const AdvisedCluster& cluster) {
  std::string lines = advice_lines("", advice, cluster, 0);
  lines.pop_back();
  return lines;
}

std::string advice_in_one_line(const Advice& advice, const AdvisedCluster& cluster) {
  return prose_of(advice) + (advice.commands.empty() ? "" : ": " + commands_in_one_line(advice, cluster));
}

std::string next_step(const Advice& advice, const AdvisedCluster& cluster) {
  const bool needs_prose = advice.commands.empty() || !advice.machine.empty() || advice.is_alternative;
  return needs_prose ? advice_in_one_line(advice, cluster) : commands_in_one_line(advice, cluster);
}

void write_advice(JsonWriter& json, const Advice& advice, const AdvisedCluster& cluster) {
  json.key("next").string(next_step(advice, cluster)).key("advice").string(prose_of(advice));
  json.key("commands").begin_array();
  for (const AdvisedCommand& command : advice.commands) {
    json.begin_array();
    for (const std::string& word : complete_words(command, cluster)) json.string(word);
    json.end_array();
  }
  json.end_array();
  if (!advice.machine.empty()) json.key("machine").string(advice.machine);
}

}  // namespace tools::kvctl
