// elect: takes part in an election, or prints its leaders.
#include "libkv/client/watcher.h"
#include "tools/kvctl/leases/run_while_held.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr std::array kElectOptions = {
    OptionSpec{.name = "listen",
               .letter = 'l',
               .help = "do not campaign; print the current leader and every change"},
    OptionSpec{.name = "ttl",
               .kind = ValueKind::kText,
               .placeholder = "TIME",
               .help = "elect another leader this long after kvctl dies (seconds, or 1m30s)",
               .default_value = "60"},
};

/// Prints the key and value of a leader like kvctl get.
Outcome<void> print_leader(Context& context, const etcdserverpb::ResponseHeader& header,
                           const mvccpb::KeyValue& kv) {
  etcdserverpb::RangeResponse response;
  *response.mutable_header() = header;
  *response.add_kvs() = kv;
  TRY(print(context.io.out, style_of(context.settings), response));
  if (!context.io.out.flush()) return refuse(kExitIo, "cannot write to standard output");
  return {};
}

/// Prints the values that a leader proclaims, until its key is deleted.
Outcome<void> follow_leader(Context& context, Notifier& notifier, const std::string& key,
                            std::int64_t revision) {
  Watcher watcher(context.client, notifier, context.notices(),
                  {.range = {.key = key, .range_end = {}}, .revision = revision});
  for (;;) {
    TRY_ASSIGN(const auto response, watcher.next());
    for (const auto& event : response->events()) {
      if (event.type() == mvccpb::Event::DELETE) return {};
      TRY(print_leader(context, response->header(), event.kv()));
    }
  }
}

/// Waits until a client campaigns.
Outcome<void> await_candidate(Context& context, Notifier& notifier, const std::string& name,
                              std::int64_t revision) {
  WatchOptions options{.range = {.key = name + "/", .range_end = prefix_end(name + "/")},
                       .revision = revision};
  options.filters = {etcdserverpb::WatchCreateRequest::NODELETE};
  Watcher watcher(context.client, notifier, context.notices(), std::move(options));
  TRY_ASSIGN(const auto candidate, watcher.next());
  return {};
}

Outcome<void> listen_once(Context& context, Notifier& notifier, const std::string& name) {
  TRY_ASSIGN(const auto first, read_holder(context.client, name));
  const std::int64_t next = first.header().revision() + 1;
  if (first.kvs_size() == 0) return await_candidate(context, notifier, name, next);
  TRY(print_leader(context, first.header(), first.kvs(0)));
  return follow_leader(context, notifier, first.kvs(0).key(), next);
}

Outcome<ExitCode> listen(Context& context, const std::string& name) {
  Notifier notifier;
  for (;;) {
    auto outcome = listen_once(context, notifier, name);
    // If the history was compacted, the current leader is read again.
    if (!outcome && outcome.error().exit != kExitLimit) return refuse(outcome.error());
  }
}

Outcome<ExitCode> campaign(Context& context, Notifier& notifier, SignalCatcher& signals, Session& session) {
  const auto& arguments = context.options.arguments();
  TRY_ASSIGN(QueueEntry entry, join_queue(context.client, arguments[0], session.lease(), arguments[1]));
  const auto stop = [&] { return session.lost() || signals.pending(); };
  TRY_ASSIGN(const bool elected, wait_for_turn(context.client, notifier, entry, SteadyTime::max(), stop));
  if (!elected) {
    const std::lock_guard lock(notifier.mutex);
    if (session.lost()) return refuse(kExitLost, "not elected: " + session.loss_reason());
    return exit_code_of_signal(*signals.take());
  }
  TRY_ASSIGN(const auto found, read_entry(context.client, entry));
  if (found.kvs_size() == 0) return refuse(kExitLost, "election lost: its key was deleted");
  TRY(print(context.io.out, style_of(context.settings), found));
  context.io.out.flush();
  const KeyDeletionWatch key_watch(context.client, notifier, entry);
  return run_while_held(context, notifier, signals,
                        {.what = "election", .session = session, .key_watch = &key_watch}, context.command,
                        {{"KV_ELECTION_KEY", entry.key},
                         {"KV_ELECTION_REV", std::to_string(entry.revision)},
                         {"KV_LEASE", lease_text(session.lease())}});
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
  return run_in_session(context, campaign);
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
           .arguments_min = 1,
           .arguments_max = 2,
           .runs_command = true},
      .run = run_elect};
}

}  // namespace tools::kvctl
