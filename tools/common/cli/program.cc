#include "tools/common/cli/program.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <iostream>
#include <iterator>
#include <new>
#include <string>
#include <vector>

#include "libkv/version/version.h"
#include "tools/common/cli/completion.h"
#include "tools/common/cli/help.h"
#include "tools/common/cli/option_advice.h"
#include "tools/common/cluster/contexts.h"
#include "tools/common/output/colour.h"
#include "tools/common/output/hint.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/common/process/descriptors.h"

namespace tools {
namespace {

/// `is_long`: with the exit codes, which --help leaves out at a terminal.
std::string program_help(const Program& program, bool is_long) {
  std::string text = std::string(program.usage) + "\nCommands:\n";
  for (const Command& command : program.commands) text += help_line(command.spec.name, command.spec.summary);
  text += "\nOptions:\n" + option_list(program.common);
  if (is_long && !program.exit_codes.empty()) text += exit_code_section(program.exit_codes);
  return text + "\nRun \"" + std::string(program.name) + " COMMAND --help\" for the options of a command.\n" +
         "For the completion in a shell, run \"" + std::string(program.name) +
         " completion bash|zsh|fish\".\n";
}

/// For command lines whose whole result is a text.
Outcome<void> answer(const std::string& text) {
  std::fputs(text.c_str(), stdout);
  return {};
}

Outcome<void> answer_help(const std::string& page) {
  return answer(fit_help(page, layout_columns(std::cout)));
}

Outcome<void> run_without_command(const Program& program, const std::vector<std::string>& words) {
  TRY_ASSIGN(const ParsedOptions parsed, parse_options({{}, program.common}, words));
  if (parsed.is_on("version"))
    return answer(std::string(program.name) + " " + kv::build_version() + " (" + kv::build_commit() + ")\n");
  TRY(answer_help(program_help(program, !is_for_people(std::cout))));
  return parsed.is_on("help") ? Outcome<void>() : refuse_usage("");
}

Outcome<void> run_command(const Program& program, const Command& command,
                          const std::vector<std::string>& words) try {
  TRY(check_option_names(program.name, command.spec, program.common, words));
  TRY_ASSIGN(const ParsedOptions parsed, parse_options({command.spec.options, program.common}, words));
  const std::string name(program.name);
  const std::string hint = "Run \"" + name + " --help\" for the options that every command has.";
  if (parsed.is_on("help")) return answer_help(command_help(name, command.spec, hint));
  if (parsed.origin("write-out") == "--write-out" && parsed.text("write-out") == "simple")
    set_layout_columns(std::cout, 0);
  TRY(check_arguments(name, command.spec, parsed.arguments().size()));
  return run_with_descriptors([&] { return command.run(parsed); });
} catch (const std::bad_alloc&) {
  return refuse(kExitOs, "out of memory");
}

Outcome<void> dispatch(const Program& program, std::vector<std::string> words) {
  CompletionTables tables{.commands = {}, .common = program.common};
  for (const Command& command : program.commands) tables.commands.push_back(command.spec);
  tables.source = [](std::string_view placeholder, const std::string& /*begin*/) {
    return placeholder == "CONTEXT" ? context_names(process_environment) : std::vector<std::string>();
  };
  if (const auto text = completion_output(program.name, words, tables)) return answer(*text);
  // The options of a command can come before its name.
  std::vector<OptionSpec> options(program.common.begin(), program.common.end());
  for (const Command& command : program.commands)
    std::ranges::copy(command.spec.options, std::back_inserter(options));
  const auto positions = find_arguments(words, {{}, options}, 2);
  if (positions.empty()) return run_without_command(program, words);
  std::string word = words[positions.front()];
  if (word == "help") {
    if (words.size() == 1) return answer_help(program_help(program, true));
    words.erase(words.begin() + static_cast<std::ptrdiff_t>(positions.front()));
    words.insert(words.begin(), "--help");
    const Outcome<void> found = dispatch(program, std::move(words));
    if (found) return {};
    TRY(answer_help(program_help(program, false)));
    return refuse(kExitOk, found.error().text);
  }
  const auto continues = [&](const Command& command) { return command.spec.name.starts_with(word + " "); };
  if (positions.size() > 1 && std::ranges::any_of(program.commands, continues)) {
    word += " " + words[positions.back()];
    words.erase(words.begin() + static_cast<std::ptrdiff_t>(positions.back()));
  }
  words.erase(words.begin() + static_cast<std::ptrdiff_t>(positions.front()));
  std::vector<std::string_view> names;
  for (const Command& command : program.commands) {
    if (command.spec.name == word) return run_command(program, command, words);
    names.push_back(command.spec.name);
  }
  if (word == "version") return run_without_command(program, {"--version"});
  if (word == "completion")
    return refuse_usage("usage: " + std::string(program.name) + " completion bash|zsh|fish");
  const bool wants_help = std::ranges::count(words, "--help") + std::ranges::count(words, "-h") > 0;
  if (const std::string page = group_help(program.name, word, tables.commands); wants_help && !page.empty())
    return answer_help(page);
  // The word may be the value of an unknown option.
  words.resize(std::min(words.size(), positions.front()));
  TRY(parse_options({{}, options}, words));
  return no_such_command(word, nearest(word, names),
                         "run \"" + std::string(program.name) + " --help\" for a list of commands");
}

}  // namespace

int run_program(const Program& program, int argc, char** argv) {
  set_terminal(std::cout, ::isatty(STDOUT_FILENO) == 1);
  const bool is_etcdutl = program.name == "etcdutl";
  if (!is_etcdutl) set_layout_columns(std::cout, terminal_columns());
  set_shows_hints(std::cerr, ::isatty(STDERR_FILENO) == 1 && !is_etcdutl);
  choose_colours(std::cout, process_environment);
  const std::string name(program.name);
  Outcome<void> done = dispatch(program, {argv + 1, argv + argc});
  if (!done && done.error().exit != kExitOk && is_etcdutl)
    done.error().exit = static_cast<ExitCode>(done.error().of_etcd);
  if (!done && !done.error().text.empty()) {
    std::fflush(stdout);
    std::fprintf(stderr, "%s: %s\n", name.c_str(), printable_text(done.error().text).c_str());
  }
  const int code = done ? kExitOk : done.error().exit;
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return code;
  std::fprintf(stderr, "%s: standard output: %s\n", name.c_str(), std::strerror(errno));
  return code == kExitOk ? kExitIo : code;
}

}  // namespace tools
