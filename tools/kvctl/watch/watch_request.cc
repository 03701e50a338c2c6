#include "tools/kvctl/watch/watch_request.h"

#include <cstdlib>

#include "tools/kvctl/keys/requests.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::WatchCreateRequest;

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

Outcome<WatchOptions> watch_options(const ParsedOptions& options) {
  WatchOptions watch;
  TRY_ASSIGN(watch.range, key_range(options, key_arguments(options)));
  const std::string& end = watch.range.range_end;
  if (!end.empty() && end != std::string(1, '\0') && end <= watch.range.key) {
    return refuse_usage("the range is empty: RANGE_END must be greater than KEY");
  }
  watch.revision = options.number("rev");
  watch.prev_kv = options.is_on("prev-kv");
  watch.progress = options.is_on("progress-notify");
  if (options.is_set("filter")) {
    watch.filters = {options.text("filter") == "noput" ? WatchCreateRequest::NOPUT
                                                       : WatchCreateRequest::NODELETE};
  }
  return watch;
}

Outcome<std::int64_t> event_limit(const ParsedOptions& options) {
  if (!options.is_on("once")) return options.number("count");
  if (options.is_set("count")) return refuse_usage("--once and --count cannot be used together");
  return 1;
}

}  // namespace

Outcome<WatchArguments> parse_watch(const ParsedOptions& options, std::ostream* notices) {
  WatchArguments arguments;
  TRY_ASSIGN(arguments.watch, watch_options(options));
  arguments.watch.notices = notices;
  TRY_ASSIGN(arguments.limit, event_limit(options));
  return arguments;
}

}  // namespace tools::kvctl
