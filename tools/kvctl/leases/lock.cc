// lock: runs a command while holding a lock.
#include <unistd.h>

#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/leases/run_while_held.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr std::array kLockOptions = {
    text_option("ttl", "TIME", "release the lock this long after kvctl dies (seconds, or 1m30s)", "10"),
    OptionSpec{.name = "no-wait", .help = "exit with code 1 if another client holds the lock"},
    duration_option("wait", "exit with code 124 if the lock is not acquired in time"),
    OptionSpec{.name = "conflict-exit-code",
               .letter = 'E',
               .kind = ValueKind::kCount,
               .placeholder = "N",
               .help = "the exit code instead of 1 and 124 if the lock is not acquired"},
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
                            Notifier& notifier, SignalCatcher& signals) {
  if (context.command.empty()) {
    found.mutable_kvs(0)->clear_value();  // as etcdctl prints it
    print(context.io.out, style_of(context.settings), found);
    context.io.out.flush();
  }
  return run_while_held(context, notifier, signals, {.what = "lock", .lease = lock.lease()}, context.command,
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
    auto outcome = run_with_lease(
        context, lock.lease(), [&](Notifier& notifier, SignalCatcher& signals) -> Outcome<ExitCode> {
          for (;;) {
            auto found = lock.acquire({deadline, signals.interrupted()});
            if (found) return hold_lock(context, lock, std::move(*found), notifier, signals);
            const bool has_time = options.is_set("wait") && !Until{deadline, signals.interrupted()}.is_over();
            if (has_time && found.error().is_temporary()) continue;
            starts_again = has_time && lock.lease().lost().stop_requested();
            return refuse(why_not_acquired(context, lock.lease(), found.error(), holder));
          }
        });
    if (!starts_again) return outcome;
  }
}

}  // namespace

Command lock_command() {
  return {
      .spec = {.name = "lock",
               .arguments = "NAME [-- COMMAND [ARG...]]",
               .summary = "Run a command while holding a lock",
               .details =
                   "Waits until the lock NAME is acquired, runs COMMAND, and releases the lock.\n"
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
               .runs_command = true},
      .run = run_lock,
      .command_follows = true};
}

}  // namespace tools::kvctl
