// lock, elect and lease run: run a command, or wait for a signal, while a lease is held.
#include "libkv/client/lock.h"

#include <functional>
#include <string>

#include "tools/common/output/text.h"
#include "tools/common/process/child.h"
#include "tools/common/process/signals.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/leases/holding.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/wait_limit.h"

namespace tools::kvctl {
namespace {

/// For LockOptions::on_wait: stores a description of the holder in `known`. If it is a new one and kvctl
/// waits, tells the user at a terminal. A key without a lease may never go away, so it is reported
/// everywhere.
void note_holder(const Context& context, const mvccpb::KeyValue& holder, std::string& known) {
  std::string text = "the key " + quote(holder.key());
  if (holder.lease() == 0) {
    text +=
        ", which has no lease and never expires; delete it if its owner has stopped, or choose another name "
        "if it is ordinary data: every key below the name counts";
  } else if (!holder.value().empty()) {
    text = printable(holder.value().substr(0, 100)) + ", with " + text;
  }
  std::ostream* const err = holder.lease() == 0 ? context.notices() : context.progress();
  if (std::exchange(known, text) != text && !context.options.is_on("no-wait") && err != nullptr)
    *err << "waiting for " << text << std::endl;
}

constexpr std::array kLockOptions = {
    text_option("ttl", "TIME", "release the lock this long after kvctl dies (seconds, or 1m30s)", "10"),
    OptionSpec{.name = "no-wait", .help = "exit with code 1 if another client holds the lock"},
    duration_option("wait", "exit with code 124 if the lock is not acquired in time"),
    with_letter('E', count_option("conflict-exit-code", "N",
                                  "the exit code instead of 1 and 124 if the lock is not acquired")),
    count_option("slots", "N", "let N clients hold the lock at the same time", "1"),
};

/// Checks what lock and elect have in common.
Outcome<void> check_lock_options(const Context& context) {
  const ParsedOptions& options = context.options;
  if (options.arguments()[0].empty() && !context.io.follows_etcd) return refuse_usage("NAME is empty");
  if (options.is_on("no-wait") && options.is_set("wait"))
    return refuse_usage("--no-wait and --wait cannot be used together");
  if (options.number("conflict-exit-code") > 255)
    return refuse_usage("--conflict-exit-code must be at most 255");
  return {};
}

/// Returns why a lock was not acquired, or an election was not won. `missed` says that, and `rival` says who
/// has it.
Failure why_not_acquired(const Context& context, const HeldResource& held, const Error& error,
                         const std::string& missed, const std::string& rival) {
  if (held.is_lost()) return {kExitLost, missed + ": " + held.lease.loss_reason()};
  if (error.code == ErrorCode::kLost) return {kExitLost, held.what + " lost: " + error.text};
  if (error.code != ErrorCode::kConflict) return failure_of(error);
  Failure busy = context.options.is_on("no-wait") ? Failure{kExitNo, rival}
                                                  : Failure{kExitTimeout, missed + " in time: " + rival};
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
  TRY(check_lock_options(context));
  if (options.number("slots") < 1) return refuse_usage("--slots must be at least 1");
  using enum Format;
  if (context.command.empty())  // otherwise nothing is printed
    TRY(require_format("kvctl lock", context.settings.format, {kSimple, kJson, kJsonl, kFields, kRaw}));
  TRY_ASSIGN(const auto ttl, read_ttl(options.text("ttl")));
  std::string holder;
  const auto on_wait = [&](const mvccpb::KeyValue& kv) { note_holder(context, kv, holder); };
  const auto hold = [&](Lock& lock, HeldResource& held, Acquired found) -> Outcome<ExitCode> {
    if (!found)
      return refuse(why_not_acquired(context, held, found.error(), "lock not acquired",
                                     "another client holds the lock: " + holder));
    return hold_lock(context, lock, std::move(*found), held);
  };
  return run_with_lock(context, "lock",
                       {.name = options.arguments()[0],
                        .value = own_identity(),
                        .ttl = ttl,
                        .slots = options.number("slots"),
                        .on_wait = on_wait},
                       wait_deadline(options), hold);
}

constexpr std::chrono::seconds kElectionTtlOfEtcdctl{60};

constexpr std::array kElectOptions = {
    OptionSpec{.name = "listen",
               .letter = 'l',
               .help = "do not campaign; print the current leader and every change"},
    text_option("ttl", "TIME", "elect another leader this long after kvctl dies (seconds, or 1m30s)", "10"),
    OptionSpec{.name = "no-wait", .help = "exit with code 1 if another client is the leader"},
    duration_option("wait", "exit with code 124 if not elected in time"),
    with_letter('E',
                count_option("conflict-exit-code", "N", "the exit code instead of 1 and 124 if not elected")),
    kValueOption,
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

Outcome<ExitCode> lead(Context& context, const std::string& leader, Lock& lock, HeldResource& held,
                       const Acquired& found) {
  if (!found)
    return refuse(why_not_acquired(context, held, found.error(), "not elected",
                                   "another client is the leader: " + leader));
  print(context.io.out, style_of(context.settings), *found);
  context.io.out.flush();
  return run_while_held(context, held,
                        {{"KV_ELECTION_KEY", lock.key()},
                         {"KV_ELECTION_REV", std::to_string(lock.fencing_token())},
                         {"KV_LEASE", lease_text(lock.lease().id())}});
}

Outcome<ExitCode> run_elect(Context& context) {
  const auto& arguments = context.options.arguments();
  TRY(check_lock_options(context));
  if (context.options.is_on("listen")) {
    if (context.options.is_set("wait") || context.options.is_on("no-wait"))
      return refuse_usage("--listen cannot be used with --wait or --no-wait");
    if (arguments.size() > 1 || context.options.is_set("value") || !context.command.empty()) {
      return refuse_usage("--listen cannot be used with VALUE or COMMAND");
    }
    return listen(context, arguments[0]);
  }
  if (arguments.size() < 2 && !context.options.is_set("value"))
    return refuse_usage("VALUE is missing; to only watch the election, use --listen");
  TRY_ASSIGN(const std::string value, announced_value(context));
  TRY_ASSIGN(auto ttl, read_ttl(context.options.text("ttl")));
  if (context.io.follows_etcd && !context.options.is_set("ttl")) ttl = kElectionTtlOfEtcdctl;
  std::string leader;
  const auto on_wait = [&](const mvccpb::KeyValue& kv) { note_holder(context, kv, leader); };
  return run_with_lock(
      context, "election", {.name = arguments[0], .value = value, .ttl = ttl, .on_wait = on_wait},
      wait_deadline(context.options), std::bind_front(lead, std::ref(context), std::cref(leader)));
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
                    "lease; and ETCD_LOCK_KEY and ETCD_LOCK_REV as set by etcdctl.\n\n"
                    "With --slots, all clients must give the same number. etcd's clients always hold the\n"
                    "lock alone.",
         .options = kLockOptions,
         .examples = "kvctl lock deploy --ttl 15s --wait 60s -- ./deploy.sh\n"
                     "kvctl lock nightly --no-wait -E 0 -- ./report.sh\n"
                     "kvctl lock downloads --slots 3 -- ./download.sh",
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
                "If the lease is revoked or cannot be renewed, COMMAND is terminated as under a lock, and\n"
                "kvctl exits with code 122. Otherwise the exit code is that of COMMAND. For a service\n"
                "that must go on while the cluster is unavailable, use kvctl register.",
     .options = kLeaseRunOptions,
     .examples = "kvctl lease run -- sh -c 'kvctl put scratch/a 1 --lease \"$KV_LEASE\"; exec ./job'",
     .argument_count = ArgumentCount{.min = 0, .max = 0},
     .runs_command = true,
     .command_follows = true})};

}  // namespace tools::kvctl
