// lock: runs a command while holding a lock.
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/leases/run_while_held.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr std::array kLockOptions = {
    text_option("ttl", "TIME", "release the lock this long after kvctl dies (seconds, or 1m30s)", "10"),
    OptionSpec{.name = "no-wait", .help = "exit with code 1 if another client holds the lock"},
    duration_option("wait", "exit with code 124 if the lock is not acquired in time"),
};

std::vector<std::string> command_words(const Context& context) {
  const auto& arguments = context.options.arguments();
  std::vector<std::string> words(arguments.begin() + 1, arguments.end());
  words.insert(words.end(), context.command.begin(), context.command.end());
  return words;
}

SteadyTime lock_deadline(const ParsedOptions& options) {
  const auto now = std::chrono::steady_clock::now();
  if (options.is_on("no-wait")) return now;
  return options.is_set("wait") ? now + options.duration("wait") : SteadyTime::max();
}

/// Returns why the lock was not acquired.
Outcome<ExitCode> why_not_acquired(const Context& context, const Lease& lease, const Error& error) {
  if (lease.lost().stop_requested()) return refuse(kExitLost, "lock not acquired: " + lease.loss_reason());
  if (error.code == ErrorCode::kLost) return refuse(kExitLost, "lock lost: " + error.text);
  if (error.code != ErrorCode::kConflict) return refuse(error);
  if (context.options.is_on("no-wait")) return refuse(kExitNo, "another client holds the lock");
  return refuse(kExitTimeout, "lock not acquired in time: another client holds it");
}

Outcome<ExitCode> hold_lock(Context& context, Lock& lock, Notifier& notifier, SignalCatcher& signals) {
  const auto found = lock.acquire({lock_deadline(context.options), signals.interrupted()});
  if (!found) return why_not_acquired(context, lock.lease(), found.error());
  std::vector<std::string> words = command_words(context);
  if (words.empty()) {
    TRY(print(context.io.out, style_of(context.settings), *found));
    context.io.out.flush();
  }
  return run_while_held(context, notifier, signals, {.what = "lock", .lease = lock.lease()}, std::move(words),
                        {{"ETCD_LOCK_KEY", lock.key()},
                         {"ETCD_LOCK_REV", std::to_string(found->header().revision())},
                         {"KV_LOCK_KEY", lock.key()},
                         {"KV_LOCK_REV", std::to_string(lock.fencing_token())},
                         {"KV_LEASE", lease_text(lock.lease().id())}});
}

Outcome<ExitCode> run_lock(Context& context) {
  if (context.options.is_on("no-wait") && context.options.is_set("wait")) {
    return refuse_usage("--no-wait and --wait cannot be used together");
  }
  TRY_ASSIGN(const auto ttl, read_ttl(context.options.text("ttl")));
  Lock lock(context.client, {.name = context.options.arguments()[0], .ttl = ttl});
  return run_with_lease(context, lock.lease(), std::bind_front(hold_lock, std::ref(context), std::ref(lock)));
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
                           "kvctl lock deploy",
               .argument_count = ArgumentCount{.min = 1, .max = 1000},
               .runs_command = true},
      .run = run_lock};
}

}  // namespace tools::kvctl
