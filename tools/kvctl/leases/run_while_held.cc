#include "tools/kvctl/leases/run_while_held.h"

#include <termios.h>
#include <unistd.h>

#include "tools/common/output/escape.h"

namespace tools::kvctl {
namespace {

bool is_lost(const HeldResource& resource) {
  return resource.lease.lost().stop_requested();
}

std::string loss_message(const HeldResource& resource) {
  return resource.what + " lost: " + resource.lease.loss_reason();
}

Outcome<ExitCode> wait_for_signal(Notifier& notifier, SignalCatcher& signals, const HeldResource& resource) {
  std::unique_lock lock(notifier.mutex);
  notifier.changed.wait(lock, [&] { return signals.pending() || is_lost(resource); });
  if (is_lost(resource)) return refuse(kExitLost, loss_message(resource));
  return exit_code_of_signal(*signals.take());
}

}  // namespace

Outcome<ExitCode> run_while_held(Context& context, Notifier& notifier, SignalCatcher& signals,
                                 const HeldResource& resource, std::vector<std::string> words,
                                 EnvironmentVariables variables) {
  const std::stop_callback on_loss(resource.lease.lost(), [&notifier] {
    const std::lock_guard lock(notifier.mutex);
    notifier.changed.notify_all();
  });
  if (words.empty()) return wait_for_signal(notifier, signals, resource);
  if (signals.interrupted().stop_requested()) return refuse(kExitTemporary, "cancelled");
  context.io.out.flush();
  termios terminal{};
  const bool has_terminal = tcgetattr(STDERR_FILENO, &terminal) == 0;
  Lease& lease = resource.lease;
  auto deadline = lease.valid_until();
  TRY_ASSIGN(auto child, Child::start(notifier, {.words = std::move(words),
                                                 .variables = std::move(variables),
                                                 .grace = lease.margin(),
                                                 .deadline = deadline}));
  pass_signals(notifier, signals, *child, [&] {
    if (raft::BootClock::now() < deadline && deadline != lease.valid_until())
      child->set_deadline(deadline = lease.valid_until());
    return is_lost(resource);
  });
  std::unique_lock lock(notifier.mutex);
  const auto exit = child->ended() ? std::optional(child->exit_code()) : std::nullopt;
  lock.unlock();
  const bool is_overdue = exit == exit_code_of_signal(SIGKILL) && raft::BootClock::now() >= deadline;
  if (exit && !is_overdue) return static_cast<ExitCode>(*exit);
  lease.abandon("the lease could not be renewed in time: kvctl was suspended");  // unless it has a reason
  child->terminate();
  child.reset();
  // The command may have been killed at a password prompt.
  if (has_terminal && tcgetpgrp(STDERR_FILENO) == getpgrp()) tcsetattr(STDERR_FILENO, TCSANOW, &terminal);
  return refuse(kExitLost, loss_message(resource) + "; the command was terminated");
}

void note_holder(const Context& context, const mvccpb::KeyValue& holder, std::string& known, bool waits) {
  std::string text = "the key " + quote(holder.key());
  if (holder.lease() == 0) {
    text += ", which has no lease and never expires; every key below the name counts, so choose another name";
  } else if (!holder.value().empty()) {
    text = printable(holder.value().substr(0, 100)) + ", with " + text;
  }
  std::ostream* const err = holder.lease() == 0 ? context.notices() : context.progress();
  if (std::exchange(known, text) != text && waits && err != nullptr)
    *err << "waiting for " << text << std::endl;
}

Outcome<ExitCode> run_with_lease(Context& context, Lease& lease,
                                 const std::function<Outcome<ExitCode>(Notifier&, SignalCatcher&)>& action) {
  Notifier notifier;
  SignalCatcher signals(notifier);
  auto outcome = action(notifier, signals);
  if (!outcome && outcome.error().exit != kExitLost) {
    const std::lock_guard lock(notifier.mutex);
    if (const auto number = signals.take()) outcome = exit_code_of_signal(*number);
  }
  const auto revoked = lease.revoke();
  if (!revoked)
    context.notify("could not revoke the lease, which will expire by itself: " + revoked.error().text);
  return outcome;
}

}  // namespace tools::kvctl
