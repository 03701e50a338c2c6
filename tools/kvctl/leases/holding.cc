#include "tools/kvctl/leases/holding.h"

#include <unistd.h>

#include <mutex>
#include <optional>
#include <utility>

#include "libraft/base/descriptors.h"
#include "tools/kvctl/retries.h"

namespace tools::kvctl {
namespace {

auto notify_on_loss(HeldResource& held) {
  return std::stop_callback(held.lease.lost(), [&held] {
    const std::lock_guard lock(held.notifier.mutex);
    held.notifier.changed.notify_all();
  });
}

Outcome<ExitCode> wait_for_signal(const Context& context, HeldResource& held) {
  const auto on_loss = notify_on_loss(held);
  std::unique_lock lock(held.notifier.mutex);
  held.notifier.changed.wait(lock, [&] { return held.signals.pending() || held.is_lost(); });
  if (held.is_lost()) return refuse(kExitLost, held.loss_message());
  const ExitCode exit = exit_code_of_signal(*held.signals.take());
  return context.settings.follows_etcd ? kExitOk : exit;
}

}  // namespace

Outcome<ExitCode> run_while_held(Context& context, HeldResource& held, EnvironmentVariables variables) {
  if (context.command.empty()) return wait_for_signal(context, held);
  context.io.out.flush();
  const MemoryFile no_input;
  return run_command_while_held(held, {.words = context.command,
                                       .variables = std::move(variables),
                                       .streams = {context.io.follows_etcd ? no_input.fd() : -1, -1, -1}});
}

Outcome<ExitCode> run_command_while_held(HeldResource& held, ChildOptions command) {
  const auto on_loss = notify_on_loss(held);
  if (held.signals.interrupted().stop_requested()) return refuse(kExitTemporary, "cancelled");
  Lease& lease = held.lease;
  auto deadline = lease.valid_until();
  command.grace = lease.margin();
  command.deadline = deadline;
  TRY_ASSIGN(auto child, Child::start(held.notifier, command));
  held.last_signal = pass_signals(held.notifier, held.signals, *child, [&] {
    if (raft::BootClock::now() < deadline && deadline < lease.valid_until())
      child->set_deadline(deadline = lease.valid_until());
    return held.is_lost();
  });
  std::unique_lock lock(held.notifier.mutex);
  const auto exit = child->ended() ? std::optional(child->exit_code()) : std::nullopt;
  lock.unlock();
  const bool is_overdue = exit == exit_code_of_signal(SIGKILL) && raft::BootClock::now() >= deadline;
  if (exit && !is_overdue) return static_cast<ExitCode>(*exit);
  lease.abandon("the lease could not be renewed in time: kvctl was suspended");  // unless it has a reason
  child->terminate();
  child.reset();
  return refuse(kExitLost, held.loss_message() + "; the command was terminated");
}

Outcome<ExitCode> run_to_end(const Context& context, Notifier& notifier, SignalCatcher& signals,
                             bool must_complete) {
  if (const std::lock_guard lock(notifier.mutex); signals.pending())
    return exit_code_of_signal(*signals.take());
  TRY_ASSIGN(const auto child, Child::start(notifier, {.words = context.command}));
  const int number = pass_signals(notifier, signals, *child);
  if (must_complete && number != 0 && child->exit_code() == 0) return exit_code_of_signal(number);
  return static_cast<ExitCode>(child->exit_code());
}

Outcome<ExitCode> run_with_lease(Context& context, std::string what, Lease& lease,
                                 const std::function<Outcome<ExitCode>(HeldResource&)>& action) {
  HeldResource held{.what = std::move(what), .lease = lease};
  auto outcome = action(held);
  if (!outcome && outcome.error().exit != kExitLost) {
    const std::lock_guard lock(held.notifier.mutex);
    if (const auto number = held.signals.take()) outcome = exit_code_of_signal(*number);
  }
  const std::stop_token interrupted = held.signals.interrupted();
  auto revoked = lease.revoke({.stop = interrupted});
  // A signal only limits the time for this. A service manager sends it to the command too, so it may be
  // noticed only after the command has ended.
  if (!revoked && interrupted.stop_requested()) {
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(lease.id());
    const auto response = context.client.call(request, {SteadyTime::clock::now() + kCleanUpTimeout},
                                              kv::Idempotency::kIdempotent);
    if (response || response.error().code == kv::client::ErrorCode::kNotFound) return outcome;
    revoked = std::unexpected(response.error());
  }
  if (!revoked)
    context.notify("could not revoke the lease, which will expire by itself: " + revoked.error().text);
  return outcome;
}

Outcome<ExitCode> run_with_lock(
    Context& context, const std::string& what, LockOptions options, SteadyTime deadline,
    const std::function<Outcome<ExitCode>(Lock&, HeldResource&, Acquired)>& action) {
  options.waits_through_outages = true;
  bool is_patient = deadline != SteadyTime::max();
  Retries retries(context, what);
  for (;;) {
    Lock lock(context.client, options);
    bool queues_again = false;
    auto outcome = run_with_lease(context, what, lock.lease(), [&](HeldResource& held) -> Outcome<ExitCode> {
      const Until until{deadline, held.signals.interrupted()};
      for (;;) {
        Acquired found = lock.acquire(until);
        if (!found && raft::is_final_shortage(found.error().cause))
          return refuse(kExitOs, found.error().text, found.error().cause);
        is_patient = is_patient || lock.lease().is_granted();
        const bool may_go_on = !found && is_patient && !until.is_over();
        const bool is_gone = may_go_on && (held.is_lost() || found.error().code == ErrorCode::kNotFound);
        queues_again = is_gone ? held.may_have_expired() || deadline != SteadyTime::max()
                               : may_go_on && found.error().reason == Reason::kOtherCluster;
        if (queues_again) return kExitOk;
        if (!may_go_on || !is_outage(found.error())) {
          auto result = action(lock, held, std::move(found));
          queues_again = held.queues_again && !until.is_over();
          return result;
        }
        retries.pause(found.error(), until);
      }
    });
    if (!queues_again) return outcome;
    context.notify(what + ": the place in the queue was lost; queuing again");
  }
}

std::string own_host_name() {
  std::array<char, 256> host{};
  gethostname(host.data(), host.size() - 1);
  return host.data();
}

std::string own_identity() {
  return "process " + std::to_string(getpid()) + " on " + own_host_name();
}

Outcome<std::string> announced_value(const Context& context) {
  const ParsedOptions& options = context.options;
  const bool has_argument = options.arguments().size() > 1;
  if (has_argument && options.arguments()[1].empty() && !context.io.follows_etcd)
    return refuse_usage("VALUE is empty; if you mean that, write --value= instead");
  if (has_argument != options.is_set("value"))
    return has_argument ? options.arguments()[1] : options.text("value");
  return refuse_usage(has_argument ? "VALUE and --value cannot be used together; write -- before COMMAND"
                                   : "VALUE is missing");
}

}  // namespace tools::kvctl
