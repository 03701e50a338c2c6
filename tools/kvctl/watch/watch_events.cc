#include "tools/kvctl/watch/watch_events.h"

#include "tools/common/output/text.h"
#include "tools/kvctl/output/output.h"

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
  TRY(context.flush());
  if (command.empty()) return 0;
  for (const auto& event : response.events()) {
    TRY_ASSIGN(const int exit, run_handler(command, event_variables(event, response.header().revision()),
                                           event_json(event, false) + "\n"));
    if (exit != 0) return exit;
  }
  return 0;
}

EnvironmentVariables event_variables(const mvccpb::Event& event, std::int64_t revision) {
  const std::string type(event_type(event));
  EnvironmentVariables all = {
      {"ETCD_WATCH_REVISION", std::to_string(revision)},
      {"ETCD_WATCH_EVENT_TYPE", quote(type)},
      {"ETCD_WATCH_KEY", quote(event.kv().key())},
      {"ETCD_WATCH_VALUE", quote(event.kv().value())},
      {"KV_TYPE", type},
      {"KV_KEY", event.kv().key()},
      {"KV_VALUE", event.kv().value()},
      {"KV_REV", std::to_string(event.kv().mod_revision())},
  };
  if (event.has_prev_kv()) all.emplace_back("KV_PREV_VALUE", event.prev_kv().value());
  return all;
}

Outcome<int> run_handler(const std::vector<std::string>& words, EnvironmentVariables variables,
                         std::string_view input) {
  const MemoryFile file(input);
  if (file.fd() < 0)
    return refuse(kExitOs, "cannot pass the event to the command: no file can be created in memory");
  Notifier notifier;
  std::optional<SignalCatcher> signals(std::in_place, notifier);
  TRY_ASSIGN(auto child, Child::start(notifier, {.words = words,
                                                 .variables = std::move(variables),
                                                 .streams = {file.fd(), -1, -1}}));
  const int number = pass_signals(notifier, *signals, *child);
  const int exit = child->exit_code();
  child.reset();
  signals.reset();
  if (number != 0) raise(number);
  return number != 0 ? exit_code_of_signal(number) : exit;
}

}  // namespace tools::kvctl
