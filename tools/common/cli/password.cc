#include "tools/common/cli/password.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <iostream>
#include <streambuf>
#include <string_view>

#include "libraft/base/durable_file.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/process/signals.h"
#include "tools/common/process/terminal_guard.h"

namespace tools {
namespace {

/// The terminal without echo, until the object is destroyed. Signals that end the process are blocked
/// meanwhile, so that the echo is always turned on again.
class TerminalWithoutEcho {
 public:
  TerminalWithoutEcho() {
    const sigset_t ending_signals = signal_set({SIGINT, SIGTERM, SIGHUP, SIGQUIT});
    signals_ = signalfd(-1, &ending_signals, SFD_CLOEXEC);
    sigset_t blocked_signals = ending_signals;
    sigaddset(&blocked_signals, SIGTSTP);  // if the process were stopped now, the shell would have no echo
    pthread_sigmask(SIG_BLOCK, &blocked_signals, &original_signal_mask_);
    terminal_ = open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC);
    if (terminal_ < 0 || tcgetattr(terminal_, &original_settings_) != 0) return;
    termios without_echo = original_settings_;
    without_echo.c_lflag &= ~static_cast<tcflag_t>(ECHO | ECHONL);
    echo_is_off_ = tcsetattr(terminal_, TCSAFLUSH, &without_echo) == 0;
  }
  ~TerminalWithoutEcho() {
    if (echo_is_off_) tcsetattr(terminal_, TCSADRAIN, &original_settings_);
    if (terminal_ >= 0) close(terminal_);
    if (signals_ >= 0) close(signals_);
    pthread_sigmask(SIG_SETMASK, &original_signal_mask_,
                    nullptr);  // signals that arrived meanwhile are delivered now
  }
  TerminalWithoutEcho(const TerminalWithoutEcho&) = delete;
  TerminalWithoutEcho& operator=(const TerminalWithoutEcho&) = delete;

  [[nodiscard]] bool is_ready() const { return echo_is_off_; }

  void print(std::string_view text) const { static_cast<void>(raft::write_all(terminal_, text)); }

  /// Reads the next line. Returns false if a signal arrived or the terminal was closed.
  bool read_line(std::string& line) const {
    for (;;) {
      std::array<pollfd, 2> sources = {{{terminal_, POLLIN, 0}, {signals_, POLLIN, 0}}};
      if (poll(sources.data(), sources.size(), -1) < 0 && errno != EINTR) return false;
      if (sources[1].revents != 0) return false;
      if (sources[0].revents == 0) continue;
      std::array<char, kPasswordBytesMax> bytes{};
      const ssize_t count = read(terminal_, bytes.data(), bytes.size());
      if (count <= 0) return false;
      line.append(bytes.data(), static_cast<std::size_t>(count));
      if (line.ends_with('\n')) {
        line.pop_back();
        return true;
      }
      if (line.size() >= kPasswordBytesMax) return false;
    }
  }

 private:
  TerminalGuard guard_;
  int terminal_ = -1;
  int signals_ = -1;
  bool echo_is_off_ = false;
  termios original_settings_{};
  sigset_t original_signal_mask_{};
};

/// Standard input without a buffer, so that what follows a line is left for a child process.
class UnbufferedInput final : public std::streambuf {
  int_type underflow() override {
    ssize_t count = 0;
    while ((count = ::read(STDIN_FILENO, &byte_, 1)) < 0 && errno == EINTR) {
    }
    if (count != 1) return traits_type::eof();
    setg(&byte_, &byte_, &byte_ + 1);
    return traits_type::to_int_type(byte_);
  }

  char byte_ = 0;
};

}  // namespace

Outcome<std::string> read_password_from_terminal(const std::string& prompt) {
  const TerminalWithoutEcho terminal;
  if (!terminal.is_ready()) return refuse_usage("cannot prompt for the password: there is no terminal");
  terminal.print(prompt);
  std::string line;
  const bool read = terminal.read_line(line);
  terminal.print("\n");
  if (!read) return refuse(kExitTemporary, "no password was entered");
  return line;
}

Outcome<std::string> read_password_line(std::istream& in) {
  UnbufferedInput bytes;
  std::istream unbuffered(&bytes);
  LineReader reader(&in == &std::cin ? unbuffered : in, kPasswordBytesMax, LineReader::Content::kBytes);
  std::string line;
  switch (reader.next(line)) {
    case LineReader::Next::kLine:
      return line;
    case LineReader::Next::kEnd:
      return refuse_usage("there is no password on standard input");
    case LineReader::Next::kTooLong:
      return refuse_usage("the password is longer than " + std::to_string(kPasswordBytesMax) + " bytes");
    case LineReader::Next::kFailed:
      break;
  }
  return refuse(kExitIo, "standard input cannot be read");
}

}  // namespace tools
