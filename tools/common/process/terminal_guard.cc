#include "tools/common/process/terminal_guard.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>

#include "tools/common/process/signals.h"
#include "tools/common/process/supervisor.h"

namespace tools {
namespace {

/// Control sequences of xterm that undo what editors and shells switch on. The second screen buffer is
/// entered before it is left, because the cursor would jump if that buffer was not in use.
constexpr std::string_view kResetScreenModes =
    "\x1b[?1049h\x1b[?1049l"
    "\x1b[?25h\x1b[m"                        // a visible cursor, plain text
    "\x1b[?1l\x1b>"                          // normal cursor keys and keypad
    "\x1b[?1000;1002;1003;1004;1006;2004l";  // no reports of the mouse, the focus or pasted text

}  // namespace

TerminalGuard::TerminalGuard(std::string_view on_death)
    : terminal_(open("/dev/tty", O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC)),
      group_(getpgrp()),
      is_shared_(isatty(STDIN_FILENO) == 0 || isatty(STDOUT_FILENO) == 0) {
  if (terminal_ < 0 || tcgetpgrp(terminal_) != group_ || tcgetattr(terminal_, &settings_) != 0) return;
  // The settings of a pager or a password prompt must not come back after it has ended.
  if (is_shared_ && (settings_.c_lflag & (ICANON | ECHO)) != (ICANON | ECHO)) return;
  const char* const type = std::getenv("TERM");
  has_screen_modes_ = type != nullptr && std::string_view(type) != "dumb" && isatty(STDOUT_FILENO) == 1;
  is_active_ = true;
  start_helper(on_death);
}

TerminalGuard::~TerminalGuard() {
  if (helper_ > 0) {
    kill(helper_, SIGKILL);
    waitpid(helper_, nullptr, 0);
  }
  if (alive_ >= 0) close(alive_);
  if (terminal_ >= 0) close(terminal_);
}

void TerminalGuard::start_helper(std::string_view on_death) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return;
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  helper_ = fork();
  if (helper_ == 0) {
    close(ends[1]);
    become_helper("kv-terminal", std::array{terminal_, ends[0]});
    char nothing = 0;
    static_cast<void>(!read(ends[0], &nothing, 1));
    static_cast<void>(!write(terminal_, on_death.data(), on_death.size()));
    restore();
    _exit(0);
  }
  if (helper_ > 0) setpgid(helper_, helper_);  // so that it survives the whole job
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  close(ends[0]);
  alive_ = ends[1];
}

void TerminalGuard::restore() const {
  termios found{};
  if (!is_active_ || tcgetattr(terminal_, &found) != 0) return;
  // An interactive shell that was killed has not given the foreground back.
  const pid_t foreground = tcgetpgrp(terminal_);
  if (foreground != group_ && (foreground <= 0 || kill(-foreground, 0) == 0 || errno != ESRCH)) return;
  const sigset_t background_output = signal_set({SIGTTOU});
  sigset_t before;
  pthread_sigmask(SIG_BLOCK, &background_output, &before);
  if (foreground != group_) tcsetpgrp(terminal_, group_);
  tcsetattr(terminal_, TCSANOW, &settings_);
  if (has_screen_modes_ && (settings_.c_lflag & ~found.c_lflag & ICANON) != 0)
    static_cast<void>(!write(terminal_, kResetScreenModes.data(), kResetScreenModes.size()));
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

}  // namespace tools
