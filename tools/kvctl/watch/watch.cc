// watch: prints the changes of keys as they happen, or from an earlier revision on.
#include "tools/common/process/signals.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/watch/watch_events.h"
#include "tools/kvctl/watch/watch_request.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::WatchResponse;

constexpr std::array kInteractiveOptions = {
    OptionSpec{.name = "interactive", .letter = 'i', .help = "read requests from standard input"},
    OptionSpec{.name = "on-change", .help = "run COMMAND at the start, and once for each burst of changes"},
    duration_option("settle", "with --on-change: a burst ends after this time without a change", "200ms"),
};
constexpr auto kCommandOptions = concat(kWatchOptions, kInteractiveOptions);

Outcome<ExitCode> run_watch(Context& context) {
  if (context.options.is_set("settle") && !context.options.is_on("on-change"))
    return refuse_usage("--settle needs --on-change");
  if (context.options.is_on("interactive")) return run_interactive_watch(context);
  TRY_ASSIGN(const WatchArguments arguments, parse_watch(context.options, context.notices()));
  const std::int64_t limit = arguments.limit;
  // --timeout applies only if the watch ends after a number of events, and only if the option was given.
  const auto timeout = context.settings.timeout;
  const bool timed = limit != 0 && context.options.is_set("timeout") && timeout.count() != 0;
  const SteadyTime deadline = timed ? std::chrono::steady_clock::now() + timeout : SteadyTime::max();
  if (context.options.is_on("on-change")) return run_on_change(context, arguments, deadline);
  Watcher watcher(context.client, arguments.watch);
  const ClosedOutput closed;
  TRY_ASSIGN(
      const WatchResult result,
      run_watch_loop(watcher, limit, {deadline, closed.token()}, [&context](const WatchResponse& response) {
        return handle_events(context, context.command, response);
      }));
  if (result.exit != 0) return static_cast<ExitCode>(result.exit);
  if (limit != 0 && result.event_count >= limit) return kExitOk;
  if (closed.token().stop_requested()) raise(SIGPIPE);
  if (limit == 0) return kExitOk;
  return refuse(kExitTimeout, "timed out after " + std::to_string(result.event_count) + " of " +
                                  std::to_string(limit) + " events");
}

}  // namespace

Command watch_command() {
  return {
      .spec = {.name = "watch",
               .arguments = "KEY [RANGE_END] [-- COMMAND [ARG...]]",
               .summary = "Watch keys and print their changes",
               .details =
                   "Prints each change (event) of a key, or of the keys in a range, until it is\n"
                   "interrupted. If the connection is lost or the leader changes, the watch continues\n"
                   "without missing or repeating an event. Exits with code 79 if the start revision\n"
                   "has been compacted.\n"
                   "\n"
                   "With --once or --count, --timeout limits the total time if it is given: the exit\n"
                   "code is then 124.\n"
                   "\n"
                   "If a COMMAND is given, it is run for each event. The event is in the environment\n"
                   "variables KV_TYPE, KV_KEY, KV_VALUE, KV_PREV_VALUE and KV_REV, in etcdctl's\n"
                   "ETCD_WATCH_* variables, and on standard input as a line of JSON. If a COMMAND\n"
                   "fails, kvctl stops with the same exit code.\n"
                   "\n"
                   "With --on-change, COMMAND runs at the start, and then once for each burst of changes.\n"
                   "It gets all current keys on standard input as lines of JSON, and KV_REV.\n"
                   "\n"
                   "With --interactive, each line of standard input is a request:\n"
                   "\n"
                   "  watch [OPTIONS] KEY [RANGE_END] [-- COMMAND [ARG...]]   start another watch\n"
                   "  progress    print the revision up to which each watch has printed all events",
               .options = kCommandOptions,
               .examples = "kvctl watch cfg/ --prefix\n"
                           "kvctl watch ready --once --timeout 60s\n"
                           "kvctl watch cfg/ --prefix -w jsonl | jq -r .key\n"
                           "kvctl watch cfg/ --prefix --on-change -- systemctl reload app",
               .argument_count = ArgumentCount{.min = 0, .max = 2},
               .runs_command = true},
      .run = run_watch};
}

}  // namespace tools::kvctl
