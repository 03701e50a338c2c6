// Runs a command, or waits for a signal, while a lease or a lock is held.
#pragma once

#include <array>
#include <chrono>
#include <functional>
#include <string>

#include "libkv/client/lock.h"
#include "tools/common/process/child.h"
#include "tools/common/process/signals.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// How long kvctl tries to clean up in the cluster after a signal has asked it to end.
inline constexpr std::chrono::seconds kCleanUpTimeout{5};

/// A lock, an election or a lease, and the signals that arrive while it is acquired and held.
struct HeldResource {
  std::string what;  ///< for messages, such as "lock"
  Lease& lease;
  bool queues_again = false;  ///< asks the caller to start over with a new lease
  int last_signal = 0;        ///< that was passed on to a command
  Notifier notifier{};
  SignalCatcher signals{notifier};

  [[nodiscard]] bool is_lost() const { return lease.lost().stop_requested(); }
  /// If not, a lease that is gone was revoked on purpose.
  [[nodiscard]] bool may_have_expired() const { return raft::BootClock::now() >= lease.valid_until(); }
  [[nodiscard]] std::string loss_message() const { return what + " lost: " + lease.loss_reason(); }
};

/// Without a command, waits for a signal and returns 128 plus its number. Otherwise runs the command,
/// passes signals on to it, and returns its exit code.
///
/// Fails with kExitLost if the lock, election or lease is lost. The command and its descendants then receive
/// SIGTERM and, after lease.margin(), SIGKILL.
Outcome<ExitCode> run_while_held(Context& context, HeldResource& held, EnvironmentVariables variables);

/// The same for any command.
Outcome<ExitCode> run_command_while_held(HeldResource& held, ChildOptions command);

/// Runs a command that goes on whatever happens in the cluster. With `must_complete`, a command that
/// succeeds after a signal counts as ended by it.
Outcome<ExitCode> run_to_end(const Context& context, Notifier& notifier, SignalCatcher& signals,
                             bool must_complete);

/// Calls `action`, which grants `lease`, while signals are caught. Afterwards, revokes the lease. If that
/// fails, prints a notice, because the lease remains until it expires.
Outcome<ExitCode> run_with_lease(Context& context, std::string what, Lease& lease,
                                 const std::function<Outcome<ExitCode>(HeldResource&)>& action);

/// The result of Lock::acquire().
using Acquired = Result<etcdserverpb::RangeResponse>;

/// Waits for a lock until `deadline`, and calls `action` with the result like run_with_lease(). It waits
/// through outages, and queues again if its lease has expired. Without a deadline, the first request must
/// succeed, so that a wrong address is an error.
Outcome<ExitCode> run_with_lock(
    Context& context, const std::string& what, LockOptions options, SteadyTime deadline,
    const std::function<Outcome<ExitCode>(Lock&, HeldResource&, Acquired)>& action);

std::string own_host_name();
/// The value of a lock's key, by which others can tell who holds it.
std::string own_identity();

/// For commands in which -- begins COMMAND, and so cannot protect a VALUE.
inline constexpr OptionSpec kValueOption =
    text_option("value", "VALUE", "instead of the argument VALUE, if that may be empty or start with a dash");
/// Returns the second argument, or --value. Fails with kExitUsage unless there is exactly one of them, and
/// for an empty argument.
Outcome<std::string> announced_value(const Context& context);

}  // namespace tools::kvctl
