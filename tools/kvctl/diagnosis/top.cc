// top: shows the load of the cluster, in place on a terminal, else as lines.
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <future>
#include <optional>
#include <ostream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "libraft/base/descriptor.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/common/process/terminal_guard.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/diagnosis/status.h"
#include "tools/kvctl/diagnosis/top_view.h"
#include "tools/kvctl/keys/history.h"

namespace tools::kvctl {
namespace {

// Control sequences of ECMA-48 and xterm.
constexpr std::string_view kEnter = "\x1b[?1049h\x1b[?25l";  // second buffer, no cursor
constexpr std::string_view kLeave = "\x1b[?25h\x1b[?1049l";
constexpr std::string_view kToTop = "\x1b[H";
constexpr std::string_view kClearLine = "\x1b[K";
constexpr std::string_view kClearBelow = "\x1b[J";

constexpr char kControlC = 3;

winsize terminal_size() {
  winsize size{};
  if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_row == 0) return {.ws_row = 24, .ws_col = 80};
  return size;
}

/// Returns the beginning of a line that fits into `columns`, assuming that each character takes one.
std::string fit(std::string_view line, std::size_t columns) {
  std::string text;
  for (const char c : line) {
    const bool continues_character = (static_cast<unsigned char>(c) & 0xC0U) == 0x80U;
    if (!continues_character && columns-- == 0) break;
    text += static_cast<unsigned char>(c) < ' ' || c == '\x7f' ? '?' : c;
  }
  return text;
}

/// A screen of text, which is replaced again and again until the user quits.
/// Uses the second screen buffer of the terminal, so that the first one reappears afterwards. Catches
/// signals, so it must be created before any thread. Not thread-safe.
class TerminalScreen {
 public:
  enum class Event { kTime, kResized, kQuit };

  /// `out` writes to the terminal. Keys are read from standard input, if that is a terminal too.
  explicit TerminalScreen(std::ostream& out)
      : out_(out), has_keys_(tcgetattr(STDIN_FILENO, &settings_before_) == 0) {
    sigset_t caught;
    sigemptyset(&caught);
    sigaddset(&caught, SIGWINCH);
    for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM}) {
      struct sigaction action{};
      if (sigaction(number, nullptr, &action) == 0 && action.sa_handler != SIG_IGN)
        sigaddset(&caught, number);
    }
    pthread_sigmask(SIG_BLOCK, &caught, &signals_before_);
    signals_.reset(signalfd(-1, &caught, SFD_CLOEXEC | SFD_NONBLOCK));
    if (has_keys_) {
      termios settings = settings_before_;
      settings.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO | ISIG);
      tcsetattr(STDIN_FILENO, TCSANOW, &settings);
    }
    out_ << kEnter << std::flush;
  }

  ~TerminalScreen() {
    out_ << kLeave << std::flush;
    if (has_keys_) tcsetattr(STDIN_FILENO, TCSANOW, &settings_before_);
    pthread_sigmask(SIG_SETMASK, &signals_before_, nullptr);
  }
  TerminalScreen(const TerminalScreen&) = delete;
  TerminalScreen& operator=(const TerminalScreen&) = delete;

  /// Replaces what is shown. What does not fit is cut off, and control characters are replaced.
  void show(const std::vector<std::string>& lines) {
    const winsize size = terminal_size();
    const std::size_t count = std::min<std::size_t>(lines.size(), size.ws_row);
    out_ << kToTop;
    for (std::size_t i = 0; i < count; ++i)
      out_ << (i == 0 ? "" : "\r\n") << fit(lines[i], size.ws_col) << kClearLine;
    out_ << kClearBelow << std::flush;
  }

  /// Waits until `time`, or until the size of the terminal changes, the user presses q or Ctrl-C, or a signal
  /// asks the program to end. Such a signal has its effect once the screen is closed.
  Event wait_until(std::chrono::steady_clock::time_point time) {
    for (;;) {
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(time - std::chrono::steady_clock::now());
      if (left.count() <= 0) return Event::kTime;
      std::array<pollfd, 2> sources = {{{*signals_, POLLIN, 0}, {has_keys_ ? STDIN_FILENO : -1, POLLIN, 0}}};
      poll(sources.data(), sources.size(), static_cast<int>(std::min<std::int64_t>(left.count(), 60000)));
      signalfd_siginfo caught{};
      if (sources[0].revents != 0 && read(*signals_, &caught, sizeof(caught)) == sizeof(caught)) {
        if (caught.ssi_signo == SIGWINCH) return Event::kResized;
        raise(static_cast<int>(caught.ssi_signo));  // stays pending while it is blocked
        return Event::kQuit;
      }
      char key = 0;
      // The end of the input means that the terminal is gone.
      if (sources[1].revents != 0 && (read(STDIN_FILENO, &key, 1) <= 0 || key == 'q' || key == kControlC))
        return Event::kQuit;
    }
  }

 private:
  TerminalGuard guard_{kLeave};
  std::ostream& out_;
  termios settings_before_{};
  const bool has_keys_;  // its initializer fills settings_before_
  sigset_t signals_before_{};
  raft::Descriptor signals_;  // a signalfd
};

constexpr std::size_t kPrefixesShown = 10;
constexpr std::int64_t kSampledRevisionsMax = 256;
constexpr std::size_t kSampledKeysMax = 1024;
constexpr std::chrono::seconds kSampleTimeMax{1};
/// How often keys and signals are checked while the members respond.
constexpr std::chrono::milliseconds kKeyInterval{50};

using Lines = std::vector<std::string>;

/// Reads a report at a time, and compares it with the previous one.
class Observer {
 public:
  explicit Observer(const Context& context)
      : context_(context), client_(context.client, settings_for_updates(context.client.settings())) {}

  /// Returns the lines to show, or one of JSON. The first ones have no rates. Fails if no member can be
  /// reached.
  Outcome<Lines> observe() {
    // This waits for a restart, unlike the updates.
    if (!last_) TRY(context_.client.call(etcdserverpb::MemberListRequest()));
    TRY_ASSIGN(ClusterReport now, read_cluster(client_));
    const ClusterReport before = std::exchange(last_, now).value_or(now);
    JsonWriter json;
    Lines lines = top_lines(before, now, json.begin_object());
    if (context_.options.is_on("prefixes"))
      std::ranges::copy(prefix_lines(prefixes(before, now), json), std::back_inserter(lines));
    if (context_.options.is_on("clients")) std::ranges::copy(clients(now, json), std::back_inserter(lines));
    return context_.settings.format == Format::kSimple ? lines : Lines{json.end_object().take()};
  }

 private:
  Lines clients(const ClusterReport& now, JsonWriter& json) {
    std::vector<Endpoint> endpoints;
    for (const MemberReport& member : now.members) {
      const auto endpoint = parse_endpoint(member.endpoint);
      if (member.status && endpoint && refusal_.empty()) endpoints.push_back(*endpoint);
    }
    const auto ask = [](Client& client, const Endpoint&) { return client.call(kvd::RecentLoadRequest()); };
    std::vector<kvd::RecentLoadResponse> loads;
    for (auto& load : query_all<Result<kvd::RecentLoadResponse>>(client_, endpoints, ask)) {
      if (load) loads.push_back(std::move(*load));
      if (!load && load.error().code == ErrorCode::kNoPermission) refusal_ = load.error().text;
    }
    if (!loads.empty()) return client_lines(loads, json);
    const std::string reason = refusal_.empty() ? "the members do not report their clients" : refusal_;
    json.member("clients_error", reason);
    return {"", "CLIENT: " + reason};
  }

  /// Samples the last changes with a short watch of all keys, so the server does no work for this at other
  /// times.
  Outcome<std::vector<PrefixShare>> prefixes(const ClusterReport& before, const ClusterReport& now) {
    std::vector<std::string> keys;
    const auto add = [&keys](const mvccpb::Event& event) {
      if (keys.size() < kSampledKeysMax) keys.push_back(event.kv().key());
    };
    const std::int64_t first = std::max(before.revision(), now.revision() - kSampledRevisionsMax) + 1;
    TRY(replay_history(client_, {.range = prefix_range(""), .revision = first}, now.revision(), add,
                       SteadyTime::clock::now() + kSampleTimeMax));
    return busiest_prefixes(keys, kPrefixesShown);
  }

  const Context& context_;
  Client client_;
  std::optional<ClusterReport> last_;
  // Of the request for the clients, which is not repeated, as it would fill the audit log.
  std::string refusal_;
};

// Both kinds of output end with the failure of the first report, or with the update after `count` intervals,
// which the caller prints. Failures in between are shown, and end nothing.

/// Prints the lines after each interval.
Outcome<Lines> print_lines(Context& context, std::int64_t count) {
  Observer observer(context);
  TRY(observer.observe());
  auto next = std::chrono::steady_clock::now();
  for (std::int64_t updates = 1;; ++updates) {
    next = std::max(next + context.options.milliseconds("interval"), std::chrono::steady_clock::now());
    std::this_thread::sleep_until(next);
    Outcome<Lines> lines = observer.observe();
    if (updates == count) return lines;
    if (!lines) context.io.err << "Error: " << printable_text(lines.error().text) << std::endl;
    for (const std::string& line : lines.value_or(Lines())) context.io.out << printable_text(line) << '\n';
    if (context.settings.format == Format::kSimple) context.io.out << '\n';
    TRY(context.flush());
  }
}

/// Shows the lines in place, or none if the user quits. The members are asked on another thread, so that this
/// is possible at any time.
Outcome<Lines> show_screen(Context& context, std::int64_t count) {
  using Event = TerminalScreen::Event;
  Observer observer(context);
  std::future<Outcome<Lines>> pending;  // before the screen, which is then closed first
  TerminalScreen screen(context.io.out);
  screen.show({"Asking the members ..."});
  for (std::int64_t shown = 0;; ++shown) {
    const auto next = std::chrono::steady_clock::now() + context.options.milliseconds("interval");
    pending = std::async(std::launch::async, [&observer] { return observer.observe(); });
    while (pending.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
      if (screen.wait_until(std::chrono::steady_clock::now() + kKeyInterval) == Event::kQuit) return Lines();
    }
    Outcome<Lines> lines = pending.get();
    if (shown == 0 ? !lines : shown == count) return lines;
    for (auto event = Event::kResized; event == Event::kResized;) {
      screen.show(lines ? *lines : Lines{"Error: " + lines.error().text});
      event = screen.wait_until(next);
      if (event == Event::kQuit) return Lines();
    }
  }
}

Outcome<ExitCode> run_top(Context& context) {
  if (context.options.duration("interval") < std::chrono::milliseconds(100))
    return refuse_usage("--interval must be at least 100ms");
  const std::int64_t count = context.options.number("count");
  TRY_ASSIGN(const Lines last, (context.settings.format == Format::kSimple && is_for_people(context.io.out)
                                    ? show_screen(context, count)
                                    : print_lines(context, count)));
  for (const std::string& line : last) context.io.out << printable_text(line) << '\n';
  return kExitOk;
}

constexpr std::array kTopOptions = {
    duration_option("interval", "time between two updates", "2s"),
    count_option("count", "N", "exit after N updates (0: never)"),
    OptionSpec{.name = "clients",
               .help = "also show which clients and keys cause the load",
               .default_value = "true"},
    OptionSpec{.name = "prefixes",
               .help = "also show which prefixes are written most; needs permission to read all keys"},
};

}  // namespace

extern const CommandList kTopCommand = {Command(
    run_top, kJsonFormats,
    {.name = "top",
     .summary = "Show the load of the cluster and its members",
     .details = "Shows roles, lag, requests, latencies, clients and watchers of all members. On a terminal,\n"
                "the display is updated in place, and q quits. Otherwise, lines are printed after each\n"
                "interval. In JSON, each update is one line.\n\n"
                "--clients needs kvd, and the role root if authentication is enabled. --prefixes\n"
                "looks at the last 256 revisions.",
     .options = kTopOptions,
     .examples = "kvctl top\n"
                 "kvctl top --prefixes --interval 10s --count 1"})};

}  // namespace tools::kvctl
