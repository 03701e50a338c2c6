// Runs a command, or waits for a signal, while a lock, an election or a lease is held.
#pragma once

#include <functional>
#include <string>

#include "libkv/client/lock.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/process/child.h"
#include "tools/kvctl/process/signals.h"

namespace tools::kvctl {

struct HeldResource {
  std::string what;  ///< for messages, such as "lock"
  Lease& lease;
};

/// Without `words`, waits for a signal and returns 128 plus its number. With `words`, runs that command,
/// passes signals on to it, and returns its exit code. If standard input is not a terminal, the command runs
/// in a process group of its own, and signals are sent to the whole group.
///
/// Fails with kExitLost if the lock, election or lease is lost. The command then receives SIGTERM and, after
/// lease.margin(), SIGKILL.
Outcome<ExitCode> run_while_held(Context& context, Notifier& notifier, SignalCatcher& signals,
                                 const HeldResource& resource, std::vector<std::string> words,
                                 EnvironmentVariables variables);

/// Calls `action`, which grants `lease`, while signals are caught. Afterwards, revokes the lease. If that
/// fails, prints a notice, because the lease remains until it expires.
Outcome<ExitCode> run_with_lease(Context& context, Lease& lease,
                                 const std::function<Outcome<ExitCode>(Notifier&, SignalCatcher&)>& action);

/// Parses the value of --ttl: a number of seconds, as in etcdctl, or a duration such as 1m30s. It must be at
/// least one second. Fails with kExitUsage.
Outcome<std::chrono::seconds> read_ttl(const std::string& text);

/// The exit code of a command that was ended by a signal: 128 plus the signal number.
ExitCode exit_code_of_signal(int number);

}  // namespace tools::kvctl
