#include "tools/kvctl/leases/run_while_held.h"

#include <unistd.h>

#include "tools/common/units.h"

namespace tools::kvctl {
namespace {

bool is_lost(const HeldResource& resource) {
  return resource.lease.lost().stop_requested();
}

std::string loss_message(const HeldResource& resource) {
  return resource.what + " lost: " + resource.lease.loss_reason();
}

/// Whether the terminal has also sent the signal to the command, which is the case if both are in the same
/// process group.
bool was_sent_by_terminal(int number, bool own_group) {
  return !own_group && number == SIGINT;
}

void terminate_child(Notifier& notifier, Child& child, std::chrono::milliseconds grace) {
  child.kill_group_at_exit();
  child.signal(SIGTERM);
  std::unique_lock lock(notifier.mutex);
  if (notifier.changed.wait_for(lock, grace, [&child] { return child.ended(); })) return;
  lock.unlock();
  child.signal(SIGKILL);
  lock.lock();
  notifier.changed.wait(lock, [&child] { return child.ended(); });
}

Outcome<ExitCode> wait_for_signal(Notifier& notifier, SignalCatcher& signals, const HeldResource& resource) {
  std::unique_lock lock(notifier.mutex);
  notifier.changed.wait(lock, [&] { return signals.pending() || is_lost(resource); });
  if (is_lost(resource)) return refuse(kExitLost, loss_message(resource));
  return exit_code_of_signal(*signals.take());
}

}  // namespace

Outcome<std::chrono::seconds> read_ttl(const std::string& text) {
  const std::int64_t count = parse_integer(text).value_or(0);
  if (count > 0 && count <= 9000000000) return std::chrono::seconds(count);
  const auto duration = parse_duration(text);
  if (!duration || *duration < std::chrono::seconds(1)) {
    return refuse_usage(
        "invalid value \"" + text +
        "\" for --ttl: must be at least 1s, as a number of seconds or a duration such as 1m30s");
  }
  return std::chrono::ceil<std::chrono::seconds>(*duration);
}

Outcome<ExitCode> run_while_held(Context& context, Notifier& notifier, SignalCatcher& signals,
                                 const HeldResource& resource, std::vector<std::string> words,
                                 EnvironmentVariables variables) {
  const std::stop_callback on_loss(resource.lease.lost(), [&notifier] {
    const std::lock_guard lock(notifier.mutex);
    notifier.changed.notify_all();
  });
  if (words.empty()) return wait_for_signal(notifier, signals, resource);
  const bool own_group = isatty(STDIN_FILENO) == 0;
  context.io.out.flush();
  TRY_ASSIGN(const auto child, Child::start(notifier, {.words = std::move(words),
                                                       .variables = std::move(variables),
                                                       .own_group = own_group}));
  for (;;) {
    std::unique_lock lock(notifier.mutex);
    notifier.changed.wait(lock, [&] { return child->ended() || signals.pending() || is_lost(resource); });
    if (child->ended()) return static_cast<ExitCode>(child->exit_code());
    if (is_lost(resource)) {
      const std::string text = loss_message(resource);
      lock.unlock();
      terminate_child(notifier, *child, resource.lease.margin());
      return refuse(kExitLost, text + "; the command was terminated");
    }
    const int number = *signals.take();
    lock.unlock();
    if (!was_sent_by_terminal(number, own_group)) child->signal(number);
  }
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
  if (!revoked && context.notices() != nullptr) {
    *context.notices() << "could not revoke the lease, which will expire by itself: " << revoked.error().text
                       << std::endl;
  }
  return outcome;
}

ExitCode exit_code_of_signal(int number) {
  return static_cast<ExitCode>(128 + number);
}

}  // namespace tools::kvctl
