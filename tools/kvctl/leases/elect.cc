// elect: takes part in an election, or prints its leaders.
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/leases/run_while_held.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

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

Outcome<ExitCode> campaign(Context& context, Lock& lock, Notifier& notifier, SignalCatcher& signals) {
  const auto found = lock.acquire({.stop = signals.interrupted()});
  if (!found && found.error().code != ErrorCode::kLost) return refuse(found.error());
  if (!found) {
    const bool expired = lock.lease().lost().stop_requested();
    return refuse(kExitLost, (expired ? "not elected: " : "election lost: ") + found.error().text);
  }
  print(context.io.out, style_of(context.settings), *found);
  context.io.out.flush();
  return run_while_held(context, notifier, signals, {.what = "election", .lease = lock.lease()},
                        context.command,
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
  return run_with_lease(context, lock.lease(), std::bind_front(campaign, std::ref(context), std::ref(lock)));
}

}  // namespace

Command elect_command() {
  return {
      .spec =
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
           .runs_command = true},
      .run = run_elect,
      .command_follows = true};
}

}  // namespace tools::kvctl
