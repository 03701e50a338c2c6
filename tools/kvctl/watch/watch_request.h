// The options and arguments of a watch, and its other modes.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "libkv/client/watcher.h"
#include "tools/common/cli/options.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/requests.h"

namespace tools::kvctl {

inline constexpr std::array kWatchOnlyOptions = {
    count_option("rev", "N", "start at revision N (0: with the next change)"),
    OptionSpec{.name = "prev-kv", .help = "also print the key and value before the change"},
    OptionSpec{.name = "filter",
               .kind = ValueKind::kChoice,
               .placeholder = "TYPE",
               .help = "omit events: noput or nodelete",
               .choices = "noput|nodelete"},
    OptionSpec{.name = "progress-notify",
               .help = "also print regularly which revision the watch has reached"},
    OptionSpec{.name = "once", .help = "exit after one event"},
    count_option("count", "N", "exit after N events (0: never)"),
};
/// All options of a single watch.
inline constexpr auto kWatchOptions = concat(kKeyRangeOptions, kWatchOnlyOptions, kKeyOptions);

struct WatchArguments {
  WatchOptions watch;
  std::int64_t limit = 0;  ///< number of events after which the watch ends; 0: no limit
};

/// If the arguments do not contain a key, it is taken from KVCTL_WATCH_KEY or ETCDCTL_WATCH_KEY in the
/// environment, as with etcdctl.
Outcome<WatchArguments> parse_watch(const ParsedOptions& options, std::ostream* notices);

/// watch --interactive: reads `watch ...` and `progress` requests until the end of standard input, which also
/// ends all watches. An invalid request or a watch that fails is reported, and the others continue. Returns
/// 0, or the exit code of the last watch or command that failed.
Outcome<ExitCode> run_interactive_watch(const Context& context);

/// watch --on-change: ends when the command fails, after `arguments.limit` runs, or at `deadline`. After the
/// first run, it waits for servers that are not available, and a compaction does it no harm.
Outcome<ExitCode> run_on_change(const Context& context, const WatchArguments& arguments, SteadyTime deadline);

}  // namespace tools::kvctl
