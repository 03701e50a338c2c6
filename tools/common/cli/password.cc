#include "tools/common/cli/password.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iostream>
#include <optional>
#include <streambuf>
#include <string_view>

#include "libraft/base/descriptor.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/utf8.h"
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
    signals_.reset(signalfd(-1, &ending_signals, SFD_CLOEXEC));
    sigset_t blocked_signals = ending_signals;
    sigaddset(&blocked_signals, SIGTSTP);  // if the process were stopped now, the shell would have no echo
    pthread_sigmask(SIG_BLOCK, &blocked_signals, &original_signal_mask_);
    terminal_.reset(open("/dev/tty", O_RDWR | O_NOCTTY | O_CLOEXEC));
    if (!terminal_ || tcgetattr(*terminal_, &original_settings_) != 0) return;
    termios without_echo = original_settings_;
    without_echo.c_lflag &= ~static_cast<tcflag_t>(ECHO | ECHONL);
    echo_is_off_ = tcsetattr(*terminal_, TCSAFLUSH, &without_echo) == 0;
  }
  ~TerminalWithoutEcho() {
    if (echo_is_off_) tcsetattr(*terminal_, TCSADRAIN, &original_settings_);
    pthread_sigmask(SIG_SETMASK, &original_signal_mask_,
                    nullptr);  // signals that arrived meanwhile are delivered now
  }
  TerminalWithoutEcho(const TerminalWithoutEcho&) = delete;
  TerminalWithoutEcho& operator=(const TerminalWithoutEcho&) = delete;

  [[nodiscard]] bool is_ready() const { return echo_is_off_; }

  void print(std::string_view text) const { static_cast<void>(raft::write_all(*terminal_, text)); }

  /// Reads the next line. Returns false if a signal arrived or the terminal was closed.
  bool read_line(std::string& line) const {
    for (;;) {
      std::array<pollfd, 2> sources = {{{*terminal_, POLLIN, 0}, {*signals_, POLLIN, 0}}};
      if (poll(sources.data(), sources.size(), -1) < 0 && errno != EINTR) return false;
      if (sources[1].revents != 0) return false;
      if (sources[0].revents == 0) continue;
      std::array<char, kPasswordBytesMax> bytes{};
      const ssize_t count = read(*terminal_, bytes.data(), bytes.size());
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
  raft::Descriptor terminal_;
  raft::Descriptor signals_;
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

/// Returns an empty optional at the end of the input. `source` names it in errors.
Outcome<std::optional<std::string>> next_password(LineReader& reader, const std::string& source) {
  std::string line;
  const LineReader::Next next = reader.next(line);
  if (next == LineReader::Next::kEnd) return std::nullopt;
  if (next == LineReader::Next::kFailed)
    return refuse(reader.failure().exit, source + " " + reader.failure().text);
  if (next == LineReader::Next::kTooLong)
    return refuse_usage("the password is longer than " + std::to_string(kPasswordBytesMax) + " bytes");
  if (!raft::is_utf8(line)) return refuse(kExitData, source + " is not UTF-8; save the password as UTF-8");
  return line;
}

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
  LineReader reader(&in == &std::cin ? unbuffered : in, kPasswordBytesMax);
  TRY_ASSIGN(const auto line, next_password(reader, "standard input"));
  if (!line) return refuse_usage("there is no password on standard input");
  return *line;
}

Outcome<std::string> read_password_file(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  if (!file) return refuse_errno(kExitNoInput, path);
  LineReader reader(file, kPasswordBytesMax);
  const auto password = next_password(reader, path);
  if (!password) return refuse(kExitData, password.error().text);
  auto more = next_password(reader, path);
  while (more && *more == "") more = next_password(reader, path);
  if (password->value_or("").empty() || !more || *more)
    return refuse(kExitData, path + ": must have the password in its first line, and nothing else");
  return **password;
}

void hide_passwords(std::span<char*> command_line) {
  std::string_view before;  // the last word, if it is an option without a value
  bool has_user = false;
  bool adds_user = false;  // by `user add NAME:PASSWORD`
  for (char* const word : command_line) {
    const std::string_view text = word;
    const bool has_both = text.starts_with("--") && text.contains('=');
    const std::string_view option = has_both ? text.substr(0, text.find('=')) : before;
    char* const value = word + (has_both ? option.size() + 1 : 0);
    const auto is_secret = [](std::string_view name) {
      return (name.ends_with("-password") && name != "--no-password") || name == "--auth-jwt-token";
    };
    char* secret = nullptr;
    if (is_secret(before) || is_secret(option)) {
      secret = is_secret(before) ? word : value;
    } else if (char* const colon = std::strchr(value, ':');
               colon != nullptr && (option.ends_with("-user") || adds_user)) {
      secret = colon + 1;
    }
    adds_user = adds_user || (has_user && text == "add");
    has_user = has_user || text == "user";
    if (secret != nullptr) std::fill_n(secret, std::strlen(secret), 'x');
    before = text.starts_with("--") && !has_both ? text : "";
  }
}

}  // namespace tools
