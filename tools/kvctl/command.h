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
  /// The program was started as etcdctl. run() clears it for a command that etcdctl does not have.
  bool follows_etcd = false;
};

/// Everything that a command can use. The referenced objects outlive the command.
struct Context {
  const Settings& settings;
  const ParsedOptions& options;
  const std::vector<std::string>& command;  ///< the command to run, if CommandSpec::runs_command is set
  Client& client;
  Io& io;
  std::size_t arguments_before_separator = 0;  ///< those before --; all, if there is none
  /// The options on the command line that have chosen the cluster, without secrets, for advice to repeat.
  std::vector<std::string> cluster_options;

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

// The output formats that commands accept.
inline constexpr std::array kTextFormat = {Format::kSimple};
inline constexpr std::array kJsonFormats = {Format::kSimple, Format::kJson, Format::kJsonl};
inline constexpr std::array kNumberFormats = {Format::kSimple, Format::kJson, Format::kJsonl, Format::kRaw};
inline constexpr std::array kTableFormats = {Format::kSimple, Format::kJson, Format::kJsonl, Format::kTable};
inline constexpr std::array kChangeFormats = {Format::kSimple, Format::kJson, Format::kJsonl, Format::kFields,
                                              Format::kProtobuf};
inline constexpr std::array kKeyFormats = {Format::kSimple, Format::kJson, Format::kJsonl,
                                           Format::kFields, Format::kRaw,  Format::kProtobuf};
inline constexpr std::array kListFormats = {Format::kSimple, Format::kJson, Format::kJsonl, Format::kFields,
                                            Format::kTable};
inline constexpr auto kMemberListFormats = std::to_array(
    {Format::kSimple, Format::kJson, Format::kJsonl, Format::kFields, Format::kTable, Format::kProtobuf});
/// For commands that print no result, and those for which etcdctl prints text in every format.
inline constexpr std::array kAnyFormat = {Format::kSimple, Format::kJson,  Format::kJsonl,   Format::kFields,
                                          Format::kRaw,    Format::kTable, Format::kProtobuf};

struct Command {
  /// Returns the exit code, or a failure, which is printed as "Error: …".
  using Run = Outcome<ExitCode> (*)(Context& context);

  Command(Run function, std::span<const Format> accepted, const CommandSpec& description)
      : run(function), formats(accepted), spec(description) {}

  Run run;
  std::span<const Format> formats;
  CommandSpec spec;
  std::string_view group;  ///< heading in `kvctl help`, set by commands()
};

/// Commands that follow each other in `kvctl help`.
using CommandList = std::vector<Command>;

/// All commands, in the order of `kvctl help`. commands.cc names their lists.
std::span<const Command> commands();

/// Whether `words` names one of commands(), and would do the same if there were more of them.
bool needs_only_known_command(const std::vector<std::string>& words);

/// Runs the command line `words`, without the name of the program, and returns the exit code.
int run(std::vector<std::string> words, const Environment& environment, Io& io);

/// Prints the output of `kvctl help` with these arguments: the overview, or the help for a command. Fails
/// with kExitUsage if there is no such command.
Outcome<ExitCode> print_help(std::ostream& out, const std::vector<std::string>& arguments);

/// `words` is the command line to complete. Its options and the environment say how to connect to the
/// cluster.
CompletionTables completion_tables(std::vector<std::string> words, const Environment& environment);

}  // namespace tools::kvctl
