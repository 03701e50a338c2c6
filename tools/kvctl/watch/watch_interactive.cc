// watch --interactive: reads requests from standard input, like etcdctl.
#include <algorithm>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tools/common/files/line_reader.h"
#include "tools/common/process/signals.h"
#include "tools/kvctl/keys/txn_parser.h"
#include "tools/kvctl/watch/watch_events.h"
#include "tools/kvctl/watch/watch_request.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::WatchResponse;

/// Standard output, standard error and the exit code, which all watches share. Thread-safe.
class SharedOutput {
 public:
  explicit SharedOutput(const Context& context) : context_(context) {}

  void print_error(const std::string& text) {
    const std::lock_guard lock(mutex_);
    context_.io.err << text << std::endl;
  }
  Outcome<int> handle(const std::vector<std::string>& command, const WatchResponse& response) {
    const std::lock_guard lock(mutex_);
    return handle_events(context_, command, response);
  }
  void set_exit(ExitCode exit) {
    const std::lock_guard lock(mutex_);
    exit_ = exit;
  }
  [[nodiscard]] ExitCode exit() {
    const std::lock_guard lock(mutex_);
    return exit_;
  }

 private:
  const Context& context_;
  std::mutex mutex_;
  ExitCode exit_ = kExitOk;
};

/// One watch, which has a thread of its own after start().
class InteractiveWatch {
 public:
  InteractiveWatch(const Context& context, SharedOutput& output, WatchArguments words,
                   std::vector<std::string> command)
      : output_(output),
        limit_(words.limit),
        command_(std::move(command)),
        watcher_(context.client, std::move(words.watch)) {}

  /// Creates the watch. All changes after the return are printed.
  Outcome<void> start() {
    TRY(watcher_.open());
    thread_ = std::jthread([this](const std::stop_token& stop) { follow(stop); });
    return {};
  }
  void request_progress() { watcher_.request_progress(); }

 private:
  void follow(const std::stop_token& stop) {
    const auto result =
        run_watch_loop(watcher_, limit_, {.stop = stop},
                       [this](const WatchResponse& response) { return output_.handle(command_, response); });
    if (!result) {
      output_.print_error("Error: " + result.error().text);
      output_.set_exit(result.error().exit);
    } else if (result->exit != 0) {
      output_.set_exit(static_cast<ExitCode>(result->exit));
    }
  }

  SharedOutput& output_;
  const std::int64_t limit_;
  const std::vector<std::string> command_;
  Watcher watcher_;
  std::jthread thread_;
};

class InteractiveSession {
 public:
  explicit InteractiveSession(const Context& context) : context_(context), output_(context) {}

  ExitCode run() {
    LineReader reader(context_.io.in, kInputLineBytesMax);
    const ClosedOutput closed;
    const std::stop_callback on_close(closed.token(), [] { raise(SIGPIPE); });
    LineReader::Next next{};
    for (std::string line; (next = reader.next(line)) == LineReader::Next::kLine;) {
      if (auto done = run_request(line); !done) {
        output_.print_error("Invalid command " + line + " (" + done.error().text + ")");
      }
    }
    watches_.clear();
    if (next != LineReader::Next::kEnd) {
      output_.print_error("Error: line " + std::to_string(reader.number()) +
                          " is too long, or cannot be read");
      return kExitData;
    }
    return output_.exit();
  }

 private:
  Outcome<void> run_request(const std::string& line) {
    TRY_ASSIGN(std::vector<std::string> words, split_words(line));
    const std::string verb = words.empty() ? "" : words.front();
    if (verb == "progress") {
      for (const auto& watch : watches_) watch->request_progress();
      return {};
    }
    if (verb != "watch") return refuse_usage("only watch and progress are supported");
    words.erase(words.begin());
    const auto dashes = std::ranges::find(words, "--");
    std::vector<std::string> command;
    if (dashes != words.end()) command.assign(dashes + 1, words.end());
    words.erase(dashes, words.end());
    const OptionParser parser(kWatchOptions, {});
    TRY_ASSIGN(const ParsedOptions parsed, parser.parse(words, [](const auto&) { return std::nullopt; }, {}));
    TRY_ASSIGN(WatchArguments wanted, parse_watch(parsed, context_.notices()));
    auto watch = std::make_unique<InteractiveWatch>(context_, output_, std::move(wanted), std::move(command));
    TRY(watch->start());
    watches_.push_back(std::move(watch));
    return {};
  }

  const Context& context_;
  SharedOutput output_;
  std::vector<std::unique_ptr<InteractiveWatch>> watches_;
};

}  // namespace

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

}  // namespace tools::kvctl
