#include "tools/kvctl/diagnosis/terminal_screen.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>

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

}  // namespace

TerminalScreen::TerminalScreen(std::ostream& out)
    : out_(out), has_keys_(tcgetattr(STDIN_FILENO, &settings_before_) == 0) {
  sigset_t caught;
  sigemptyset(&caught);
  sigaddset(&caught, SIGWINCH);
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM}) {
    struct sigaction action{};
    if (sigaction(number, nullptr, &action) == 0 && action.sa_handler != SIG_IGN) sigaddset(&caught, number);
  }
  pthread_sigmask(SIG_BLOCK, &caught, &signals_before_);
  signals_ = signalfd(-1, &caught, SFD_CLOEXEC | SFD_NONBLOCK);
  if (has_keys_) {
    termios settings = settings_before_;
    settings.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO | ISIG);
    tcsetattr(STDIN_FILENO, TCSANOW, &settings);
  }
  out_ << kEnter << std::flush;
}

TerminalScreen::~TerminalScreen() {
  out_ << kLeave << std::flush;
  if (has_keys_) tcsetattr(STDIN_FILENO, TCSANOW, &settings_before_);
  close(signals_);
  pthread_sigmask(SIG_SETMASK, &signals_before_, nullptr);
}

void TerminalScreen::show(const std::vector<std::string>& lines) {
  const winsize size = terminal_size();
  const std::size_t count = std::min<std::size_t>(lines.size(), size.ws_row);
  out_ << kToTop;
  for (std::size_t i = 0; i < count; ++i)
    out_ << (i == 0 ? "" : "\r\n") << fit(lines[i], size.ws_col) << kClearLine;
  out_ << kClearBelow << std::flush;
}

TerminalScreen::Event TerminalScreen::wait_until(std::chrono::steady_clock::time_point time) {
  for (;;) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(time - std::chrono::steady_clock::now());
    if (left.count() <= 0) return Event::kTime;
    std::array<pollfd, 2> sources = {{{signals_, POLLIN, 0}, {has_keys_ ? STDIN_FILENO : -1, POLLIN, 0}}};
    poll(sources.data(), sources.size(), static_cast<int>(std::min<std::int64_t>(left.count(), 60000)));
    signalfd_siginfo caught{};
    if (sources[0].revents != 0 && read(signals_, &caught, sizeof(caught)) == sizeof(caught)) {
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

}  // namespace tools::kvctl
