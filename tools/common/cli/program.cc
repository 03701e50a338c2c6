#include "tools/common/cli/program.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <iostream>
#include <new>
#include <string>
#include <vector>

#include "libkv/version/version.h"
#include "tools/common/cli/completion.h"
#include "tools/common/cli/help.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

class ProgramRunner {
 public:
  explicit ProgramRunner(const Program& program) : program_(program), name_(program.name) {}

  int operator()(std::vector<std::string> words) const {
    if (const auto text = completion_output(program_.name, words, completion_tables())) {
      std::fputs(text->c_str(), stdout);
      return kExitOk;
    }
    const auto positions = find_arguments(words, program_.common, 1);
    if (positions.empty()) return run_without_command(words);
    const std::string word = words[positions.front()];
    if (word == "help") return print_help();
    const auto command = std::find_if(program_.commands.begin(), program_.commands.end(),
                                      [&](const Command& v) { return v.spec.name == word; });
    if (command == program_.commands.end()) {
      return print_error(unknown_command(word));
    }
    words.erase(words.begin() + static_cast<std::ptrdiff_t>(positions.front()));
    return run(*command, words);
  }

 private:
  [[nodiscard]] CompletionTables completion_tables() const {
    CompletionTables tables{.commands = {}, .common = program_.common};
    for (const Command& command : program_.commands) tables.commands.push_back(command.spec);
    return tables;
  }

  [[nodiscard]] int print_error(const Failure& failure) const {
    std::fflush(stdout);
    if (!failure.text.empty())
      std::fprintf(stderr, "%s: %s\n", name_.c_str(), printable_text(failure.text).c_str());
    return failure.exit;
  }

  [[nodiscard]] Failure unknown_command(const std::string& word) const {
    std::vector<std::string_view> names;
    for (const Command& command : program_.commands) names.push_back(command.spec.name);
    const std::string near(nearest(word, names));
    return {kExitUsage, "unknown command \"" + word + "\"; " +
                            (near.empty() ? "run \"" + name_ + " --help\" for a list of commands"
                                          : "did you mean \"" + near + "\"?")};
  }

  [[nodiscard]] int print_help() const {
    std::string text = std::string(program_.usage) + "\nCommands:\n";
    for (const Command& command : program_.commands)
      text += command_line(command.spec.name, command.spec.summary);
    text += "\nOptions:\n" + option_list(program_.common) + "\nRun \"" + name_ +
            " COMMAND --help\" for the options of a command.\n";
    std::fputs(text.c_str(), stdout);
    return kExitOk;
  }

  [[nodiscard]] int run_without_command(const std::vector<std::string>& words) const {
    const auto parsed = OptionParser({}, program_.common).parse(words, {}, {});
    if (!parsed) return print_error(parsed.error());
    if (parsed->is_on("version")) {
      std::printf("%s %s (%s)\n", name_.c_str(), kv::build_version(), kv::build_commit());
      return kExitOk;
    }
    const int shown = print_help();
    return parsed->is_on("help") ? shown : kExitUsage;
  }

  [[nodiscard]] int run(const Command& command, const std::vector<std::string>& words) const try {
    const auto parsed = OptionParser(command.spec.options, program_.common).parse(words, {}, {});
    if (!parsed) return print_error(parsed.error());
    if (parsed->is_on("help")) {
      const std::string hint = "Run \"" + name_ + " --help\" for the options that every command has.";
      std::fputs(command_help(name_, command.spec, hint).c_str(), stdout);
      return kExitOk;
    }
    auto done = check_arguments(name_, command.spec, parsed->arguments().size());
    if (done) done = command.run(*parsed);
    return done ? kExitOk : print_error(done.error());
  } catch (const std::bad_alloc&) {
    return print_error({kExitOs, "out of memory"});
  }

  const Program& program_;
  const std::string name_;
};

}  // namespace

int run_program(const Program& program, int argc, char** argv) {
  set_terminal(std::cout, ::isatty(STDOUT_FILENO) == 1);
  const int code = ProgramRunner(program)(std::vector<std::string>(argv + 1, argv + argc));
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return code;
  std::fprintf(stderr, "%s: standard output: %s\n", std::string(program.name).c_str(), std::strerror(errno));
  return code == kExitOk ? kExitIo : code;
}

}  // namespace tools
