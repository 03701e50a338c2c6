// Runs a command, or waits for a signal, while a lock, an election or a lease is held.
#pragma once

#include <functional>
#include <string>

#include "libkv/client/lock.h"
#include "tools/common/process/child.h"
#include "tools/common/process/signals.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {

struct HeldResource {
  std::string what;  ///< for messages, such as "lock"
  Lease& lease;
};

/// Without `words`, waits for a signal and returns 128 plus its number. With `words`, runs that command,
/// passes signals on to it, and returns its exit code.
///
/// Fails with kExitLost if the lock, election or lease is lost. The command and its descendants then receive
/// SIGTERM and, after lease.margin(), SIGKILL.
Outcome<ExitCode> run_while_held(Context& context, Notifier& notifier, SignalCatcher& signals,
                                 const HeldResource& resource, std::vector<std::string> words,
                                 EnvironmentVariables variables);

/// For LockOptions::on_wait: stores a description of the holder in `known`. If it is a new one and kvctl
/// `waits`, tells the user at a terminal. A key without a lease may never go away, so it is reported
/// everywhere.
void note_holder(const Context& context, const mvccpb::KeyValue& holder, std::string& known, bool waits);

/// Calls `action`, which grants `lease`, while signals are caught. Afterwards, revokes the lease. If that
/// fails, prints a notice, because the lease remains until it expires.
Outcome<ExitCode> run_with_lease(Context& context, Lease& lease,
                                 const std::function<Outcome<ExitCode>(Notifier&, SignalCatcher&)>& action);

}  // namespace tools::kvctl
