#include "tools/kvctl/watch/watch_events.h"

#include "tools/kvctl/output/output.h"
#include "tools/kvctl/watch/event_command.h"

namespace tools::kvctl {

Outcome<WatchResult> run_watch_loop(Watcher& watcher, std::int64_t limit, const Until& until,
                                    const ResponseHandler& handler) {
  WatchResult result;
  while (limit == 0 || result.event_count < limit) {
    TRY_ASSIGN(auto response, watcher.next(until));
    if (!response) break;
    auto& events = *response->mutable_events();
    while (limit != 0 && events.size() > limit - result.event_count) events.RemoveLast();
    result.event_count += events.size();
    TRY_ASSIGN(result.exit, handler(*response));
    if (result.exit != 0) break;
  }
  return result;
}

Outcome<int> handle_events(const Context& context, const std::vector<std::string>& command,
                           const etcdserverpb::WatchResponse& response) {
  print(context.io.out, style_of(context.settings), response);
  if (!context.io.out.flush()) return refuse(kExitIo, "cannot write to standard output");
  if (command.empty()) return 0;
  for (const auto& event : response.events()) {
    TRY_ASSIGN(const int exit, run_handler(command, event_variables(event, response.header().revision()),
                                           event_json(event, false) + "\n"));
    if (exit != 0) return exit;
  }
  return 0;
}

}  // namespace tools::kvctl
