// watch: prints the changes of keys as they happen, or from an earlier revision on.
#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <limits>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/client/pages.h"
#include "libkv/client/watcher.h"
#include "tools/common/cli/options.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/files/spool.h"
#include "tools/common/process/signals.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/glob.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/keys/txn_parser.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/retries.h"
#include "tools/kvctl/wait_limit.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::WatchCreateRequest;

constexpr std::array kWatchOnlyOptions = {
    count_option("rev", "N", "start at revision N (0: with the next change)"),
    OptionSpec{.name = "prev-kv", .help = "also print the key and value before the change"},
    choice_option("filter", "TYPE", "noput|nodelete", "omit events: noput or nodelete"),
    OptionSpec{.name = "progress-notify",
               .help = "also print regularly which revision the watch has reached"},
    OptionSpec{.name = "once", .help = "exit after one event"},
    count_option("count", "N", "exit after N events (0: never)"),
};
/// All options of a single watch.
constexpr auto kWatchOptions =
    concat(kKeyRangeOptions, std::array{kGlobOption}, kWatchOnlyOptions, kKeyOptions);

struct WatchArguments {
  WatchOptions watch;
  std::int64_t limit = 0;  ///< number of events after which the watch ends; 0: no limit
  std::optional<Glob> glob;
};

/// Like Watcher::next(), but only with the events that match `glob`.
Result<std::optional<etcdserverpb::WatchResponse>> next_match(Watcher& watcher,
                                                              const std::optional<Glob>& glob,
                                                              const Until& until) {
  do {
    ASSIGN_OR_RETURN(auto response, watcher.next(until));
    if (!glob || !response || response->events().empty()) return response;
    glob->filter(*response);
    if (!response->events().empty()) return response;
  } while (!until.is_over());
  return std::nullopt;
}

/// If the arguments do not contain a key, it is taken from KVCTL_WATCH_KEY or ETCDCTL_WATCH_KEY in the
/// environment, as with etcdctl.
std::vector<std::string> key_arguments(const ParsedOptions& options) {
  std::vector<std::string> arguments = options.arguments();
  if (!arguments.empty()) return arguments;
  for (const char* const prefix : {"KVCTL_", "ETCDCTL_"}) {
    const char* const key = std::getenv((std::string(prefix) + "WATCH_KEY").c_str());
    if (key == nullptr) continue;
    arguments.emplace_back(key);
    const char* const end = std::getenv((std::string(prefix) + "WATCH_RANGE_END").c_str());
    if (end != nullptr && *end != '\0') arguments.emplace_back(end);
    break;
  }
  return arguments;
}

Outcome<WatchArguments> parse_watch(const ParsedOptions& options, std::ostream* notices) {
  WatchOptions watch{.notices = notices};
  TRY_ASSIGN(watch.range, key_range(options, key_arguments(options)));
  const std::string& end = watch.range.range_end;
  if (!end.empty() && end != std::string(1, '\0') && end <= watch.range.key) {
    return refuse(kExitUsage, "the range is empty: RANGE_END must be greater than KEY");
  }
  watch.revision = options.number("rev");
  watch.prev_kv = options.is_on("prev-kv");
  watch.progress = options.is_on("progress-notify");
  if (options.is_set("filter")) {
    watch.filters = {options.text("filter") == "noput" ? WatchCreateRequest::NOPUT
                                                       : WatchCreateRequest::NODELETE};
  }
  const bool once = options.is_on("once");
  if (once && options.is_set("count")) return refuse_usage("--once and --count cannot be used together");
  TRY_ASSIGN(auto glob, read_glob(options, key_arguments(options)));
  return WatchArguments{
      .watch = std::move(watch), .limit = once ? 1 : options.number("count"), .glob = std::move(glob)};
}

/// The input of a command is kept in memory up to this size.
constexpr std::size_t kHandlerInputBytesHeld = 16U << 20U;

Outcome<int> run_on_input(const std::vector<std::string>& words, EnvironmentVariables variables,
                          Spool& input) {
  if (const auto file = input.as_file()) return run_handler_on_file(words, std::move(variables), *file);
  TRY_ASSIGN(const std::string text, input.read(0, input.size()));
  return run_handler(words, std::move(variables), text);
}

/// Returns the exit code with which the watch ends, or 0 if it goes on.
Outcome<int> run_watch_command(const Context& context, const std::vector<std::string>& words,
                               EnvironmentVariables variables, Spool& input) {
  if (context.io.follows_etcd) input.clear();
  auto ran = run_on_input(words, std::move(variables), input);
  if (!ran && context.io.follows_etcd) {  // for etcdctl, the command has failed, and not the watch
    context.io.err << "Error: " << ran.error().text << '\n';
    return static_cast<int>(EtcdExit::kError);
  }
  TRY_ASSIGN(const int exit, std::move(ran));
  if (exit == 0 || !context.options.is_on("keep-going")) return exit;
  context.notify("watch: the command failed with exit code " + std::to_string(exit) +
                 "; waiting for the next change");
  return 0;
}

/// The result of a watch that ended without a failure.
struct WatchResult {
  std::int64_t event_count = 0;  ///< number of events received
  int exit = 0;                  ///< exit code of a command that failed; 0: none failed
};

/// Prints the responses of a watch, and runs `command` for each event unless it is empty, both with `output`
/// locked. Ends when the limit of events is reached, `until` is over, or a command fails.
Outcome<WatchResult> run_watch_loop(const Context& context, Watcher& watcher, const WatchArguments& arguments,
                                    const Until& until, const std::vector<std::string>& command,
                                    std::mutex& output) {
  const std::int64_t limit = arguments.limit;
  WatchResult result;
  while (limit == 0 || result.event_count < limit) {
    auto next = next_match(watcher, arguments.glob, until);
    if (!next && next.error().code == ErrorCode::kCompacted && context.io.follows_etcd)
      next.error().text.insert(0, "etcdserver: mvcc: required revision has been compacted: ");
    if (!next && context.io.follows_etcd && watcher.cancellation() &&
        context.settings.format != Format::kSimple) {
      const std::lock_guard lock(output);
      print(context.io.out, style_of(context.settings), *watcher.cancellation());
    }
    TRY_ASSIGN(auto response, std::move(next));
    if (!response) break;
    auto& events = *response->mutable_events();
    while (limit != 0 && events.size() > limit - result.event_count) events.RemoveLast();
    result.event_count += events.size();
    const std::lock_guard lock(output);
    print(context.io.out, style_of(context.settings), *response);
    TRY(context.flush());
    if (command.empty()) continue;
    for (const auto& event : events) {
      Spool input(std::numeric_limits<std::size_t>::max());  // the event is in memory anyway
      input.append(event_json(event, false) + "\n");
      TRY_ASSIGN(
          result.exit,
          run_watch_command(context, command, event_variables(event, response->header().revision()), input));
      if (result.exit != 0) return result;
    }
  }
  return result;
}

/// Runs the requests of watch --interactive. Each watch has a thread of its own.
class InteractiveSession {
 public:
  explicit InteractiveSession(const Context& context) : context_(context) {}

  ExitCode run() {
    LineReader reader(context_.io.in, kInputLineBytesMax);
    const ClosedOutput closed;
    const std::stop_callback on_close(closed.token(), [] { raise(SIGPIPE); });
    LineReader::Next next{};
    for (std::string line; (next = reader.next(line)) == LineReader::Next::kLine;) {
      if (auto done = run_request(line); !done) {
        print_error("Invalid command " + line + " (" + done.error().text + ")");
      }
    }
    threads_.clear();
    watchers_.clear();
    if (next != LineReader::Next::kEnd) {
      print_error("Error: line " + std::to_string(reader.number()) + " " +
                  (next == LineReader::Next::kFailed ? reader.failure().text : "is too long"));
      return kExitData;
    }
    return exit_;
  }

 private:
  Outcome<void> run_request(const std::string& line) {
    TRY_ASSIGN(std::vector<std::string> words, split_words(line));
    const std::string verb = words.empty() ? "" : words.front();
    if (verb == "progress") {
      for (const auto& watcher : watchers_) watcher->request_progress();
      return {};
    }
    if (verb != "watch") return refuse_usage("only watch and progress are supported");
    words.erase(words.begin());
    const auto dashes = std::ranges::find(words, "--");
    std::vector<std::string> command;
    if (dashes != words.end()) command.assign(dashes + 1, words.end());
    words.erase(dashes, words.end());
    TRY_ASSIGN(const ParsedOptions parsed, parse_options({kWatchOptions, {}}, words));
    TRY_ASSIGN(WatchArguments wanted, parse_watch(parsed, context_.notices()));
    auto watcher = std::make_unique<Watcher>(context_.client, wanted.watch);
    TRY(watcher->open());  // all later changes are printed
    watchers_.push_back(std::move(watcher));
    threads_.emplace_back(std::bind_front(&InteractiveSession::follow, this), std::ref(*watchers_.back()),
                          std::move(wanted), std::move(command));
    return {};
  }

  void follow(const std::stop_token& stop, Watcher& watcher, const WatchArguments& arguments,
              const std::vector<std::string>& command) {
    const auto result = run_watch_loop(context_, watcher, arguments, {.stop = stop}, command, output_mutex_);
    if (!result) {
      print_error("Error: " + result.error().text);
      exit_ = result.error().exit;
    } else if (result->exit != 0) {
      exit_ = static_cast<ExitCode>(result->exit);
    }
  }

  void print_error(const std::string& text) {
    const std::lock_guard lock(output_mutex_);
    context_.io.err << text << std::endl;
  }

  const Context& context_;
  std::mutex output_mutex_;  // guards standard output and standard error
  std::atomic<ExitCode> exit_ = kExitOk;
  std::vector<std::unique_ptr<Watcher>> watchers_;
  std::vector<std::jthread> threads_;  // last: they use the other members
};

/// watch --interactive: reads `watch ...` and `progress` requests until the end of standard input, which also
/// ends all watches. An invalid request or a watch that fails is reported, and the others continue. Returns
/// 0, or the exit code of the last watch or command that failed.
Outcome<ExitCode> run_interactive_watch(const Context& context) {
  if (!context.options.arguments().empty() || !context.command.empty() ||
      context.options.is_on("on-change")) {
    return refuse_usage("with --interactive, keys and commands are read from standard input");
  }
  for (const OptionSpec& option : kWatchOptions) {
    if (context.options.is_set(option.name))
      return refuse_usage("with --interactive, --" + std::string(option.name) + " belongs in the request");
  }
  return InteractiveSession(context).run();
}

/// Changes that never pause delay the command by at most this many times --settle.
constexpr int kSettlePeriodsMax = 10;

struct CurrentKeys {
  std::int64_t revision = 0;
  std::unique_ptr<Spool> lines = std::make_unique<Spool>(kHandlerInputBytesHeld);
};

Result<CurrentKeys> read_current_keys(Client& client, const WatchArguments& arguments) {
  CurrentKeys keys;
  const auto add = [&](const mvccpb::KeyValue& kv) {
    if (!arguments.glob || arguments.glob->matches(kv.key())) keys.lines->append(kv_json(kv, {}) + '\n');
  };
  const auto revision = for_each_key(client, {.range = arguments.watch.range}, add);
  if (!revision && revision.error().code == ErrorCode::kCompacted)  // between two pages
    return fail(ErrorCode::kTemporary, revision.error().text);
  ASSIGN_OR_RETURN(keys.revision, revision);
  return keys;
}

/// Waits for a change after `revision`, and for the end of its burst.
Result<void> await_burst(const Context& context, const WatchArguments& arguments, std::int64_t revision,
                         SteadyTime deadline) {
  WatchOptions watch = arguments.watch;
  watch.revision = revision + 1;
  Watcher watcher(context.client, watch);
  auto change = next_match(watcher, arguments.glob, {deadline});
  if (change && !*change) return fail(ErrorCode::kTimeout, "no change");
  const auto settle = context.options.milliseconds("settle");
  const SteadyTime latest = SteadyTime::clock::now() + settle * kSettlePeriodsMax;
  while (change && *change && SteadyTime::clock::now() < latest)
    change = next_match(watcher, arguments.glob, {std::min(latest, SteadyTime::clock::now() + settle)});
  // After a compaction, or a restore from a backup, it is not known whether the keys have changed.
  if (change || change.error().code == ErrorCode::kCompacted ||
      change.error().reason == Reason::kOtherCluster)
    return {};
  return std::unexpected(change.error());
}

/// watch --on-change: ends when the command fails, after `arguments.limit` runs, or at `deadline`. After the
/// first run, it waits for servers that are not available, and a compaction does it no harm.
Outcome<ExitCode> run_on_change(const Context& context, const WatchArguments& arguments,
                                SteadyTime deadline) {
  if (context.command.empty()) return refuse_usage("--on-change needs a COMMAND after --");
  for (const std::string name : {"rev", "prev-kv", "progress-notify"}) {
    if (context.options.is_set(name)) return refuse_usage("--on-change cannot be used with --" + name);
  }
  Retries retries(context, "watch");
  const auto read = [&] { return read_current_keys(context.client, arguments); };
  TRY_ASSIGN(CurrentKeys keys,
             context.options.is_on("keep-going") ? retries.persist(read, {deadline}) : read());
  const auto read_changed = [&]() -> Result<CurrentKeys> {
    RETURN_IF_ERROR(await_burst(context, arguments, keys.revision, deadline));
    return retries.persist(read, {deadline});
  };
  for (std::int64_t runs = 1;; ++runs) {
    TRY_ASSIGN(const int exit, run_watch_command(context, context.command,
                                                 {{"KV_REV", std::to_string(keys.revision)}}, *keys.lines));
    keys.lines.reset();
    if (exit != 0 || runs == arguments.limit) return static_cast<ExitCode>(exit);
    auto changed = retries.persist(read_changed, {deadline});
    if (!changed && is_outage(changed.error()))
      return refuse(kExitTimeout,
                    "timed out after " + std::to_string(runs) + " runs: " + changed.error().text);
    TRY_ASSIGN(keys, std::move(changed));
  }
}

constexpr std::array kInteractiveOptions = {
    OptionSpec{.name = "interactive", .letter = 'i', .help = "read requests from standard input"},
    OptionSpec{.name = "on-change", .help = "run COMMAND at the start, and once for each burst of changes"},
    OptionSpec{.name = "keep-going", .help = "go on if COMMAND fails, or if no server responds at the start"},
    duration_option("settle", "with --on-change: a burst ends after this time without a change", "200ms"),
};
constexpr auto kCommandOptions = concat(kWatchOptions, kInteractiveOptions);

Outcome<ExitCode> run_watch(Context& context) {
  if (context.options.is_set("settle") && !context.options.is_on("on-change"))
    return refuse_usage("--settle needs --on-change");
  if (context.options.is_on("interactive")) return run_interactive_watch(context);
  TRY_ASSIGN(const WatchArguments arguments, parse_watch(context.options, context.notices()));
  const std::int64_t limit = arguments.limit;
  const SteadyTime deadline = limit != 0 ? wait_deadline(context.options) : SteadyTime::max();
  if (context.options.is_on("on-change")) return run_on_change(context, arguments, deadline);
  Watcher watcher(context.client, arguments.watch,
                  {SteadyTime::clock::now()});  // the waits below can be ended
  const ClosedOutput closed;
  if (const Until until{deadline, closed.token()}; context.options.is_on("keep-going"))
    TRY(Retries(context, "watch").persist([&] { return watcher.open(until); }, until));
  std::mutex output;
  TRY_ASSIGN(const WatchResult result, run_watch_loop(context, watcher, arguments, {deadline, closed.token()},
                                                      context.command, output));
  if (result.exit != 0) return static_cast<ExitCode>(result.exit);
  if (limit != 0 && result.event_count >= limit) return kExitOk;
  if (closed.token().stop_requested()) raise(SIGPIPE);
  if (limit == 0) return kExitOk;
  return refuse(kExitTimeout, "timed out after " + std::to_string(result.event_count) + " of " +
                                  std::to_string(limit) + " events");
}

}  // namespace

extern const CommandList kWatchCommand = {Command(
    run_watch, kKeyFormats,
    {.name = "watch",
     .arguments = "KEY [RANGE_END] [-- COMMAND [ARG...]]",
     .summary = "Watch keys and print their changes",
     .details = "Prints each change (event) of a key, or of the keys in a range, until it is\n"
                "interrupted. If the connection is lost or the leader changes, the watch continues\n"
                "without missing or repeating an event. Exits with code 79 if the start revision\n"
                "has been compacted.\n"
                "\n"
                "With --once or --count, --timeout on the command line limits the total time: the\n"
                "exit code is then 124.\n"
                "\n"
                "If a COMMAND is given, it is run for each event. The event is in the environment\n"
                "variables KV_TYPE, KV_KEY, KV_VALUE, KV_PREV_VALUE and KV_REV, in etcdctl's\n"
                "ETCD_WATCH_* variables, and on standard input as a line of JSON. If a COMMAND\n"
                "fails, kvctl stops with the same exit code, unless --keep-going is given.\n"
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
                 "kvctl watch cfg/ --prefix --on-change --keep-going -- systemctl reload app",
     .argument_count = ArgumentCount{.min = 0, .max = 2},
     .runs_command = true})};

}  // namespace tools::kvctl
