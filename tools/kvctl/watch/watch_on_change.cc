// watch --on-change: runs a command with the current keys, at the start and after each burst of changes.
#include <thread>

#include "libkv/client/pages.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/watch/watch_events.h"
#include "tools/kvctl/watch/watch_request.h"

namespace tools::kvctl {
namespace {

/// Changes that never pause delay the command by at most this many times --settle.
constexpr int kSettlePeriodsMax = 10;
constexpr std::chrono::milliseconds kRereadPause{200};

struct CurrentKeys {
  std::int64_t revision = 0;
  std::string lines;
};

Result<CurrentKeys> read_current_keys(Client& client, const KeyRange& range) {
  CurrentKeys keys;
  const auto add = [&keys](const mvccpb::KeyValue& kv) { keys.lines += kv_json(kv, {}) + '\n'; };
  ASSIGN_OR_RETURN(keys.revision, for_each_key(client, {.range = range}, add));
  return keys;
}

/// Waits for a change after `revision` and for the end of its burst, and reads the keys then.
Result<CurrentKeys> await_changed_keys(const Context& context, WatchOptions watch, std::int64_t revision,
                                       SteadyTime deadline) {
  watch.revision = revision + 1;
  Watcher watcher(context.client, watch);
  auto change = watcher.next({deadline});
  if (change && !*change) return fail(ErrorCode::kTimeout, "no change");
  const auto settle = context.options.milliseconds("settle");
  const SteadyTime latest = SteadyTime::clock::now() + settle * kSettlePeriodsMax;
  while (change && *change && SteadyTime::clock::now() < latest)
    change = watcher.next({std::min(latest, SteadyTime::clock::now() + settle)});
  // After a compaction, it is not known whether the keys have changed.
  if (!change && change.error().code != ErrorCode::kCompacted) return std::unexpected(change.error());
  return read_current_keys(context.client, watch.range);
}

}  // namespace

Outcome<ExitCode> run_on_change(const Context& context, const WatchArguments& arguments,
                                SteadyTime deadline) {
  if (context.command.empty()) return refuse_usage("--on-change needs a COMMAND after --");
  for (const std::string name : {"rev", "prev-kv", "progress-notify"}) {
    if (context.options.is_set(name)) return refuse_usage("--on-change cannot be used with --" + name);
  }
  TRY_ASSIGN(CurrentKeys keys, read_current_keys(context.client, arguments.watch.range));
  for (std::int64_t runs = 1;; ++runs) {
    TRY_ASSIGN(const int exit,
               run_handler(context.command, {{"KV_REV", std::to_string(keys.revision)}}, keys.lines));
    if (exit != 0 || runs == arguments.limit) return static_cast<ExitCode>(exit);
    for (std::string reported;; std::this_thread::sleep_for(kRereadPause)) {
      auto changed = await_changed_keys(context, arguments.watch, keys.revision, deadline);
      if (changed) {
        keys = std::move(*changed);
        break;
      }
      const Error& error = changed.error();
      if (!error.is_temporary() && error.code != ErrorCode::kCompacted) return refuse(error);
      if (SteadyTime::clock::now() >= deadline)
        return refuse(kExitTimeout, "timed out after " + std::to_string(runs) + " runs: " + error.text);
      if (std::exchange(reported, error.text) != error.text)
        context.notify("watch: trying again: " + error.text);
    }
  }
}

}  // namespace tools::kvctl
