// kvctl under the name etcdctl: accepts what etcdctl accepts, and turns it into a command line of kvctl. It
// also has etcdctl's exit codes. man/guides/differences-from-etcd.md lists what remains.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/kvctl/command.h"

namespace tools::kvctl::etcdctl {

/// Whether etcdctl has this command of kvctl. The others are the same under both names.
bool has_command(std::string_view name);

/// Completes the words of a command's name: etcdctl accepts every beginning that is unambiguous.
void expand(std::vector<std::string>& names);

/// Returns `options` with the looser checks of etcdctl. Values that were parsed with them must pass
/// translate().
std::vector<OptionSpec> loosened(std::span<const OptionSpec> options);

/// The same for a request in a transaction, which also accepts the options that only matter outside of one.
std::vector<OptionSpec> loosened_in_transaction(std::string_view verb, std::span<const OptionSpec> options);

/// Returns the command line with one --endpoints that lists the values of all, as etcdctl adds them up.
std::vector<std::string> with_joined_endpoints(const std::vector<std::string>& words,
                                               const OptionTables& tables);

/// Gives the options and arguments of `command`, or of a request in a transaction, the meaning that they have
/// in etcdctl. Warns of those that it ignores.
void translate(std::string_view command, std::span<const OptionSpec> options, ParsedOptions& parsed, Io& io);

/// Returns a prompt for `command` that also reads a password from standard input, unless that has the value
/// of a key. It refers to `io`.
AskSecret prompt_for(std::string_view command, const ParsedOptions& parsed, const Io& io);

/// Like read_credentials() for the options `prefix`user and `prefix`password, but if one of the two is
/// missing, the command goes on without a login.
Outcome<void> read_login(const ParsedOptions& parsed, const std::string& prefix, const Io& io,
                         Settings& settings);

/// Whether `command` reads another password before that of its login, and therefore calls with_login().
bool logs_in_last(std::string_view command);
/// Reads the login, and calls `action` with a context that has it.
Outcome<ExitCode> with_login(const Context& context,
                             const std::function<Outcome<ExitCode>(Context&)>& action);

/// Logs in and runs the command. An error gets the exit code that etcdctl has for it.
Outcome<ExitCode> run_with_its_exit_codes(const Command& command, Context& context);

}  // namespace tools::kvctl::etcdctl
