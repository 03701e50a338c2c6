// The options and arguments of a watch, on the command line or in a request of watch --interactive.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "libkv/client/watcher.h"
#include "tools/common/options.h"
#include "tools/kvctl/keys/request_options.h"
#include "tools/kvctl/settings.h"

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

}  // namespace tools::kvctl
