// The interface of kvctl's commands, the table of all commands, and how a command line selects one.
#pragma once

#include <istream>
#include <ostream>
#include <span>
#include <string>
#include <vector>

#include "libkv/client/client.h"
#include "tools/common/cli/completion.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/cli/password.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// The input and output streams of a command.
struct Io {
  std::istream& in;
  std::ostream& out;  ///< only data
  std::ostream& err;  ///< messages
  bool err_is_terminal = false;
  AskSecret ask_secret;  ///< empty if kvctl cannot prompt
  bool in_is_terminal = false;
  bool out_is_terminal = false;
  bool is_called_etcdctl = false;  ///< the program was started under this name
};

/// Everything that a command can use. The referenced objects outlive the command.
struct Context {
  const Settings& settings;
  const ParsedOptions& options;
  const std::vector<std::string>& command;  ///< the command to run, if CommandSpec::runs_command is set
  Client& client;
  Io& io;

  /// The stream for progress bars. Null if standard error is not a terminal, or with --quiet.
  [[nodiscard]] std::ostream* progress() const {
    return io.err_is_terminal && !settings.quiet ? &io.err : nullptr;
  }
  /// The stream for notices. Null with --quiet.
  [[nodiscard]] std::ostream* notices() const { return settings.quiet ? nullptr : &io.err; }
  /// Prints a line on standard error, except with --quiet.
  void notify(const std::string& line) const {
    if (!settings.quiet) io.err << line << std::endl;
  }
  /// Flushes standard output. Fails if it cannot be written.
  Outcome<void> flush() const {
    if (!io.out.flush()) return refuse(kExitIo, "cannot write to standard output");
    return {};
  }
  /// Standard input, for commands that read it by default. If it is a terminal, a notice tells the user that
  /// input is expected.
  [[nodiscard]] std::istream& input() const {
    if (io.in_is_terminal) notify("reading from standard input; press Ctrl-D to end the input");
    return io.in;
  }
};

/// For the failure of a read that precedes a write: kExitTimeout becomes kExitTemporary, which means that
/// nothing was applied.
inline Failure mark_not_applied(Failure failure) {
  if (failure.exit != kExitTimeout) return failure;
  return {kExitTemporary, "the request was not applied: " + failure.text};
}

struct Command {
  CommandSpec spec;
  /// Returns the exit code, or a failure, which is printed as "Error: …".
  Outcome<ExitCode> (*run)(Context& context) = nullptr;
  bool offline = false;  ///< does not need a server, and therefore no user and password
  /// The command that it runs can also begin without --, after the most arguments that it accepts.
  bool command_follows = false;
  std::string_view group = {};           ///< heading in `kvctl help`, set by commands()
  std::span<const Format> formats = {};  ///< the output formats that it accepts, set by commands()
};

/// All commands, in the order of `kvctl help`. They are listed in commands.cc.
std::span<const Command> commands();

/// Runs the command line `words`, without the name of the program, and returns the exit code.
int run(std::vector<std::string> words, const Environment& environment, Io& io);

/// Prints the output of `kvctl help` with these arguments: the overview, or the help for a command. Fails
/// with kExitUsage if there is no such command.
Outcome<ExitCode> print_help(std::ostream& out, const std::vector<std::string>& arguments);

/// `words` is the command line to complete. Its options and the environment say how to connect to the
/// cluster.
CompletionTables completion_tables(std::vector<std::string> words, const Environment& environment);

}  // namespace tools::kvctl
