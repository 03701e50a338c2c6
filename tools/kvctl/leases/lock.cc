// lock, elect and lease run: run a command, or wait for a signal, while a lease is held.
#include "libkv/client/lock.h"

#include <termios.h>
#include <unistd.h>

#include <functional>
#include <string>

#include "tools/common/output/text.h"
#include "tools/common/process/child.h"
#include "tools/common/process/signals.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

/// A lock, an election or a lease, and the signals that arrive while it is acquired and held.
struct HeldResource {
  std::string what;  ///< for messages, such as "lock"
  Lease& lease;
  Notifier notifier{};
  SignalCatcher signals{notifier};

  [[nodiscard]] bool is_lost() const { return lease.lost().stop_requested(); }
  [[nodiscard]] std::string loss_message() const { return what + " lost: " + lease.loss_reason(); }
};

Outcome<ExitCode> wait_for_signal(HeldResource& held) {
  std::unique_lock lock(held.notifier.mutex);
  held.notifier.changed.wait(lock, [&] { return held.signals.pending() || held.is_lost(); });
  if (held.is_lost()) return refuse(kExitLost, held.loss_message());
  return exit_code_of_signal(*held.signals.take());
}

/// Without a command, waits for a signal and returns 128 plus its number. Otherwise runs the command,
/// passes signals on to it, and returns its exit code.
///
/// Fails with kExitLost if the lock, election or lease is lost. The command and its descendants then receive
/// SIGTERM and, after lease.margin(), SIGKILL.
Outcome<ExitCode> run_while_held(Context& context, HeldResource& held, EnvironmentVariables variables) {
  const std::stop_callback on_loss(held.lease.lost(), [&held] {
    const std::lock_guard lock(held.notifier.mutex);
    held.notifier.changed.notify_all();
  });
  if (context.command.empty()) return wait_for_signal(held);
  if (held.signals.interrupted().stop_requested()) return refuse(kExitTemporary, "cancelled");
  context.io.out.flush();
  termios terminal{};
  const bool has_terminal = tcgetattr(STDERR_FILENO, &terminal) == 0;
  Lease& lease = held.lease;
  auto deadline = lease.valid_until();
  TRY_ASSIGN(auto child, Child::start(held.notifier, {.words = context.command,
                                                      .variables = std::move(variables),
                                                      .grace = lease.margin(),
                                                      .deadline = deadline}));
  pass_signals(held.notifier, held.signals, *child, [&] {
    if (raft::BootClock::now() < deadline && deadline != lease.valid_until())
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
  // The command may have been killed at a password prompt.
  if (has_terminal && tcgetpgrp(STDERR_FILENO) == getpgrp()) tcsetattr(STDERR_FILENO, TCSANOW, &terminal);
  return refuse(kExitLost, held.loss_message() + "; the command was terminated");
}

/// For LockOptions::on_wait: stores a description of the holder in `known`. If it is a new one and kvctl
/// `waits`, tells the user at a terminal. A key without a lease may never go away, so it is reported
/// everywhere.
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

/// Calls `action`, which grants `lease`, while signals are caught. Afterwards, revokes the lease. If that
/// fails, prints a notice, because the lease remains until it expires.
Outcome<ExitCode> run_with_lease(Context& context, std::string what, Lease& lease,
                                 const std::function<Outcome<ExitCode>(HeldResource&)>& action) {
  HeldResource held{.what = std::move(what), .lease = lease};
  auto outcome = action(held);
  if (!outcome && outcome.error().exit != kExitLost) {
    const std::lock_guard lock(held.notifier.mutex);
    if (const auto number = held.signals.take()) outcome = exit_code_of_signal(*number);
  }
  const auto revoked = lease.revoke();
  if (!revoked)
    context.notify("could not revoke the lease, which will expire by itself: " + revoked.error().text);
  return outcome;
}

constexpr std::array kLockOptions = {
    text_option("ttl", "TIME", "release the lock this long after kvctl dies (seconds, or 1m30s)", "10"),
    OptionSpec{.name = "no-wait", .help = "exit with code 1 if another client holds the lock"},
    duration_option("wait", "exit with code 124 if the lock is not acquired in time"),
    with_letter('E', count_option("conflict-exit-code", "N",
                                  "the exit code instead of 1 and 124 if the lock is not acquired")),
    count_option("slots", "N", "let N clients hold the lock at the same time", "1"),
};

SteadyTime lock_deadline(const ParsedOptions& options) {
  const auto now = std::chrono::steady_clock::now();
  if (options.is_on("no-wait")) return now;
  return options.is_set("wait") ? now + options.duration("wait") : SteadyTime::max();
}

/// The value of the lock's key, by which others can tell who holds it.
std::string own_identity() {
  std::array<char, 256> host{};
  gethostname(host.data(), host.size() - 1);
  return "process " + std::to_string(getpid()) + " on " + host.data();
}

/// Returns why the lock was not acquired.
Failure why_not_acquired(const Context& context, const Lease& lease, const Error& error,
                         const std::string& holder) {
  if (lease.lost().stop_requested()) return {kExitLost, "lock not acquired: " + lease.loss_reason()};
  if (error.code == ErrorCode::kLost) return {kExitLost, "lock lost: " + error.text};
  if (error.code != ErrorCode::kConflict) return failure_of(error);
  Failure busy = context.options.is_on("no-wait")
                     ? Failure{kExitNo, "another client holds the lock: " + holder}
                     : Failure{kExitTimeout, "lock not acquired in time: another client holds it: " + holder};
  if (context.options.is_set("conflict-exit-code"))
    busy.exit = static_cast<ExitCode>(context.options.number("conflict-exit-code"));
  if (busy.exit == kExitOk) busy.text.clear();  // or cron would send a mail
  return busy;
}

Outcome<ExitCode> hold_lock(Context& context, Lock& lock, etcdserverpb::RangeResponse found,
                            HeldResource& held) {
  if (context.command.empty()) {
    found.mutable_kvs(0)->clear_value();  // as etcdctl prints it
    print(context.io.out, style_of(context.settings), found);
    context.io.out.flush();
  }
  return run_while_held(context, held,
                        {{"ETCD_LOCK_KEY", lock.key()},
                         {"ETCD_LOCK_REV", std::to_string(found.header().revision())},
                         {"KV_LOCK_KEY", lock.key()},
                         {"KV_LOCK_REV", std::to_string(lock.fencing_token())},
                         {"KV_LEASE", lease_text(lock.lease().id())}});
}

Outcome<ExitCode> run_lock(Context& context) {
  const ParsedOptions& options = context.options;
  if (options.is_on("no-wait") && options.is_set("wait"))
    return refuse_usage("--no-wait and --wait cannot be used together");
  if (options.number("slots") < 1) return refuse_usage("--slots must be at least 1");
  if (options.number("conflict-exit-code") > 255)
    return refuse_usage("--conflict-exit-code must be at most 255");
  using enum Format;
  if (context.command.empty())  // otherwise nothing is printed
    TRY(require_format("kvctl lock", context.settings.format, {kSimple, kJson, kJsonl, kFields, kRaw}));
  TRY_ASSIGN(const auto ttl, read_ttl(options.text("ttl")));
  const SteadyTime deadline = lock_deadline(options);
  std::string holder;
  const auto on_wait = [&](const mvccpb::KeyValue& kv) {
    note_holder(context, kv, holder, !options.is_on("no-wait"));
  };
  for (;;) {
    Lock lock(context.client, {.name = options.arguments()[0],
                               .value = own_identity(),
                               .ttl = ttl,
                               .slots = options.number("slots"),
                               .on_wait = on_wait});
    // Within --wait, the servers may be away for so long that the place in the queue is lost.
    bool starts_again = false;
    auto outcome =
        run_with_lease(context, "lock", lock.lease(), [&](HeldResource& held) -> Outcome<ExitCode> {
          for (;;) {
            auto found = lock.acquire({deadline, held.signals.interrupted()});
            if (found) return hold_lock(context, lock, std::move(*found), held);
            const bool has_time =
                options.is_set("wait") && !Until{deadline, held.signals.interrupted()}.is_over();
            if (has_time && found.error().is_temporary()) continue;
            starts_again = has_time && held.is_lost();
            return refuse(why_not_acquired(context, lock.lease(), found.error(), holder));
          }
        });
    if (!starts_again) return outcome;
  }
}

constexpr std::array kElectOptions = {
    OptionSpec{.name = "listen",
               .letter = 'l',
               .help = "do not campaign; print the current leader and every change"},
    text_option("ttl", "TIME", "elect another leader this long after kvctl dies (seconds, or 1m30s)", "60"),
};

/// Prints the key and value of a leader like kvctl get.
Outcome<void> print_leader(Context& context, const etcdserverpb::ResponseHeader& header,
                           const mvccpb::KeyValue& kv) {
  etcdserverpb::RangeResponse response;
  *response.mutable_header() = header;
  *response.add_kvs() = kv;
  print(context.io.out, style_of(context.settings), response);
  return context.flush();
}

Outcome<ExitCode> listen(Context& context, const std::string& name) {
  Outcome<void> printed;
  const auto handler = [&](const etcdserverpb::ResponseHeader& header, const mvccpb::KeyValue& kv) {
    printed = print_leader(context, header, kv);
    return printed.has_value();
  };
  const ClosedOutput closed;
  TRY(observe_leaders(context.client, name, handler, {.stop = closed.token()}, context.notices()));
  if (printed) raise(SIGPIPE);
  return refuse(kExitIo, "cannot write to standard output");
}

Outcome<ExitCode> campaign(Context& context, Lock& lock, HeldResource& held) {
  const auto found = lock.acquire({.stop = held.signals.interrupted()});
  if (!found && found.error().code != ErrorCode::kLost) return refuse(found.error());
  if (!found) {
    return refuse(kExitLost, (held.is_lost() ? "not elected: " : "election lost: ") + found.error().text);
  }
  print(context.io.out, style_of(context.settings), *found);
  context.io.out.flush();
  return run_while_held(context, held,
                        {{"KV_ELECTION_KEY", lock.key()},
                         {"KV_ELECTION_REV", std::to_string(lock.fencing_token())},
                         {"KV_LEASE", lease_text(lock.lease().id())}});
}

Outcome<ExitCode> run_elect(Context& context) {
  const auto& arguments = context.options.arguments();
  if (context.options.is_on("listen")) {
    if (arguments.size() > 1 || !context.command.empty()) {
      return refuse_usage("--listen cannot be used with VALUE or COMMAND");
    }
    return listen(context, arguments[0]);
  }
  if (arguments.size() < 2) return refuse_usage("VALUE is missing; to only watch the election, use --listen");
  TRY_ASSIGN(const auto ttl, read_ttl(context.options.text("ttl")));
  std::string leader;
  Lock lock(context.client,
            {.name = arguments[0], .value = arguments[1], .ttl = ttl, .on_wait = [&](const auto& kv) {
               note_holder(context, kv, leader, true);
             }});
  return run_with_lease(context, "election", lock.lease(),
                        std::bind_front(campaign, std::ref(context), std::ref(lock)));
}

constexpr std::array kLeaseRunOptions = {
    text_option("ttl", "TIME", "expire the lease this long after kvctl dies (seconds, or 1m30s)", "10"),
};

Outcome<ExitCode> run_lease_run(Context& context) {
  if (context.command.empty())
    return refuse_usage("COMMAND is missing; usage: kvctl lease run -- COMMAND [ARG...]");
  TRY_ASSIGN(const auto ttl, read_ttl(context.options.text("ttl")));
  Lease lease(context.client);
  return run_with_lease(context, "lease", lease, [&](HeldResource& held) -> Outcome<ExitCode> {
    TRY(lease.grant(ttl, {.stop = held.signals.interrupted()}));
    return run_while_held(context, held, {{"KV_LEASE", lease_text(lease.id())}});
  });
}

}  // namespace

extern const CommandList kLockCommands = {
    Command(
        run_lock, kAnyFormat,
        {.name = "lock",
         .arguments = "NAME [-- COMMAND [ARG...]]",
         .summary = "Run a command while holding a lock",
         .details = "Waits until the lock NAME is acquired, runs COMMAND, and releases the lock.\n"
                    "Without COMMAND, prints the key of the lock and holds it until interrupted.\n"
                    "etcdctl lock and other etcd clients use the same locks.\n"
                    "\n"
                    "If the lock is lost, COMMAND is terminated with SIGTERM, and later with SIGKILL, and\n"
                    "kvctl exits with code 122. Otherwise the exit code is that of COMMAND.\n"
                    "\n"
                    "COMMAND has these variables in its environment: KV_LOCK_KEY, the key of the lock;\n"
                    "KV_LOCK_REV, a fencing token that is greater for every later holder; KV_LEASE, the\n"
                    "lease; and ETCD_LOCK_KEY and ETCD_LOCK_REV as set by etcdctl.",
         .options = kLockOptions,
         .examples = "kvctl lock deploy --ttl 15s --wait 60s -- ./deploy.sh\n"
                     "kvctl lock nightly --no-wait -E 0 -- ./report.sh\n"
                     "kvctl lock restart --slots 3 -- systemctl restart app",
         .argument_count = ArgumentCount{.min = 1, .max = 1},
         .runs_command = true,
         .command_follows = true}),
    Command(
        run_elect, kKeyFormats,
        {.name = "elect",
         .arguments = "NAME [VALUE [-- COMMAND [ARG...]]]",
         .summary = "Run a command while being the elected leader",
         .details =
             "Campaigns as a candidate in the election NAME. Once elected, prints the key and\n"
             "VALUE, and stays the leader while COMMAND runs or, without COMMAND, until\n"
             "interrupted. etcdctl elect takes part in the same elections.\n"
             "\n"
             "If the leadership is lost, COMMAND is terminated with SIGTERM, and later with SIGKILL, and\n"
             "kvctl exits with code 122. Otherwise the exit code is that of COMMAND.\n"
             "\n"
             "COMMAND has these variables in its environment: KV_ELECTION_KEY, the key of the\n"
             "leader; KV_ELECTION_REV, a fencing token that is greater for every later leader;\n"
             "and KV_LEASE, the lease.",
         .options = kElectOptions,
         .examples = "kvctl elect primary \"$(hostname)\" -- ./serve\n"
                     "kvctl elect primary --listen -w jsonl | jq -r .value",
         .argument_count = ArgumentCount{.min = 1, .max = 2},
         .runs_command = true,
         .command_follows = true})};

extern const CommandList kLeaseRunCommand = {Command(
    run_lease_run, kAnyFormat,
    {.name = "lease run",
     .arguments = "-- COMMAND [ARG...]",
     .summary = "Run a command with a lease of its own",
     .details = "Creates a lease, renews it while COMMAND runs, and revokes it at the end. COMMAND\n"
                "finds the ID of the lease in the environment variable KV_LEASE.\n"
                "\n"
                "If the lease is lost, COMMAND is terminated with SIGTERM, and later with SIGKILL, and\n"
                "kvctl exits with code 122. Otherwise the exit code is that of COMMAND.",
     .options = kLeaseRunOptions,
     .examples =
         "kvctl lease run -- sh -c 'kvctl put here \"$HOSTNAME\" --lease \"$KV_LEASE\"; exec ./serve'",
     .argument_count = ArgumentCount{.min = 0, .max = 0},
     .runs_command = true,
     .command_follows = true})};

}  // namespace tools::kvctl
