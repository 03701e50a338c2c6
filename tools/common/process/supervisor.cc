#include "tools/common/process/supervisor.h"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstddef>
#include <cstring>
#include <optional>
#include <string_view>
#include <vector>

#include "tools/common/cli/outcome.h"
#include "tools/common/process/signals.h"

namespace tools {
namespace {

using raft::BootClock;

/// The longest wait without looking at the clock, which may have advanced while the system was suspended.
constexpr std::chrono::milliseconds kSupervisorWaitMax{250};

constexpr const char* kSupervisorName = "kv-supervisor";

struct Inheritance {
  std::span<char> command_line;
  std::vector<int> descriptors;
  std::vector<int> ignored_signals;
} inheritance;

/// Returns the number at the beginning of `text`, or -1.
int leading_number(std::string_view text) {
  int number = -1;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

/// Calls `visit` with the descriptor of a directory in /proc, and the name and number of each numbered entry.
void for_each_numbered(const char* path, const auto& visit) {
  const int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory < 0) return;
  std::array<char, 4096> entries{};
  for (long size = 0; (size = syscall(SYS_getdents64, directory, entries.data(), entries.size())) > 0;) {
    unsigned short length = 0;
    for (const char* entry = entries.data(); entry < entries.data() + size; entry += length) {
      std::memcpy(&length, entry + offsetof(dirent, d_reclen), sizeof(length));
      if (const int number = leading_number(entry + offsetof(dirent, d_name)); number >= 0)
        visit(directory, number);
    }
  }
  close(directory);
}

/// Returns the parent of a process; nothing if the process has ended.
std::optional<pid_t> parent_of(int proc, pid_t pid) {
  std::array<char, 256> text{};
  std::memcpy(std::to_chars(text.data(), text.data() + text.size(), pid).ptr, "/stat", sizeof("/stat"));
  const int file = openat(proc, text.data(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return std::nullopt;
  const ssize_t size = read(file, text.data(), text.size());
  close(file);
  const std::string_view line(text.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
  const std::size_t name_end = line.rfind(')');  // PID (NAME) STATE PARENT
  if (name_end == std::string_view::npos || name_end + 4 >= line.size()) return std::nullopt;
  return leading_number(line.substr(name_end + 4));
}

/// Whether /proc is mounted, and shows the numbers of this PID namespace.
bool has_own_proc() {
  std::array<char, 16> self{};
  return readlink("/proc/self", self.data(), self.size() - 1) > 0 && leading_number(self.data()) == getpid();
}

void rename_process(const char* name) {
  // Whoever kills the program by its name or its arguments must not hit the process that cleans up.
  prctl(PR_SET_NAME, name);
  std::ranges::fill(inheritance.command_line, 0);
  std::string_view(name).copy(inheritance.command_line.data(), inheritance.command_line.size());
}

[[noreturn]] void fail_to_start(const SupervisorPlan& plan) {
  const int error = errno;
  static_cast<void>(!write(plan.exec_error, &error, sizeof(error)));
  _exit(kExitNotFound);
}

[[noreturn]] void exec_command(const SupervisorPlan& plan, bool own_group) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (own_group) setpgid(0, 0);
  for (int standard = STDIN_FILENO; const int stream : plan.streams) {
    if (stream >= 0) dup2(stream, standard);
    ++standard;
  }
  for (int number = 1; number <= SIGSYS; ++number) {
    struct sigaction action{};
    if (sigaction(number, nullptr, &action) == 0 && action.sa_handler != SIG_IGN) signal(number, SIG_DFL);
  }
  for (const int number : inheritance.ignored_signals) signal(number, SIG_IGN);
  const sigset_t none = signal_set({});
  sigprocmask(SIG_SETMASK, &none, nullptr);
  execvpe(plan.words[0], plan.words, plan.environment);
  fail_to_start(plan);
}

/// As a subreaper, this process becomes the parent of all orphans of the command, so none of them can hide.
class Supervisor {
 public:
  Supervisor(const SupervisorPlan& plan, pid_t command, pid_t group, bool own_group)
      : plan_(plan), command_(command), group_(group), own_group_(own_group), deadline_(plan.deadline) {}

  void run() {
    const sigset_t child_ended = signal_set({SIGCHLD});
    const int children = signalfd(-1, &child_ended, SFD_NONBLOCK);
    while (reap() && BootClock::now() < deadline_) {
      const auto wait = std::min<BootClock::duration>(deadline_ - BootClock::now(), kSupervisorWaitMax);
      std::array<pollfd, 2> sources = {{{children, POLLIN, 0}, {ending_ ? -1 : plan_.control, POLLIN, 0}}};
      poll(sources.data(), sources.size(),
           static_cast<int>(std::max<long long>(wait.count() / 1'000'000, 1)));
      signalfd_siginfo ignored{};
      static_cast<void>(!read(children, &ignored, sizeof(ignored)));
      if (sources[1].revents != 0 && !obey()) return;
    }
    // A process may fork while it is being killed. Those of other users cannot be killed at all.
    for (int round = 0; reap() && send(SIGKILL, false) && round < 1000; ++round) poll(nullptr, 0, 5);
    if (running_) report(wait_for_command());
  }

 private:
  /// Carries out the next order. Returns whether to go on.
  bool obey() {
    SupervisorOrder order;
    if (recv(plan_.control, &order, sizeof(order), 0) != sizeof(order)) {
      ending_ = true;
      deadline_ = std::min(deadline_, BootClock::now() + plan_.grace);
      if (!signalled_ || running_) send(SIGTERM, false);
      return true;
    }
    if (order.kind == SupervisorOrder::Kind::kDeadline) deadline_ = order.deadline;
    if (order.kind == SupervisorOrder::Kind::kSignal) send(order.signal, true);
    signalled_ = signalled_ || order.signal == SIGTERM;
    return order.kind != SupervisorOrder::Kind::kRelease;
  }

  /// Collects the children that have ended. Returns whether there are others.
  bool reap() {
    for (int status = 0;;) {
      const pid_t pid = waitpid(-1, &status, WNOHANG);
      if (pid <= 0) return pid == 0;
      if (pid == command_ && running_) report(status);
    }
  }

  [[nodiscard]] int wait_for_command() const {
    int status = 0;
    waitpid(command_, &status, 0);
    return status;
  }

  void report(int status) {
    running_ = false;
    ::send(plan_.control, &status, sizeof(status), MSG_NOSIGNAL);
  }

  /// Sends a signal to all descendants, or to those in the process group of the command. Returns whether any
  /// of them has received it.
  bool send(int number, bool only_group) const {
    // The command comes first: a shell would otherwise start its next step when the current one ends.
    const bool whole_group = running_ && own_group_;
    bool sent = running_ && kill(whole_group ? -command_ : command_, number) == 0;
    if (!has_own_proc()) return sent;
    for_each_numbered("/proc", [&](int proc, pid_t pid) {
      const bool in_group = getpgid(pid) == group_;
      if (in_group ? whole_group : only_group) return;
      if (running_ && pid == command_) return;
      std::optional<pid_t> ancestor = parent_of(proc, pid);
      while (ancestor > 1 && ancestor != self_) ancestor = parent_of(proc, *ancestor);
      if (ancestor == self_ && kill(pid, number) == 0) sent = true;
    });
    return sent;
  }

  const SupervisorPlan& plan_;
  const pid_t self_ = getpid();
  const pid_t command_;
  const pid_t group_;  // of the command
  const bool own_group_;
  BootClock::time_point deadline_;
  bool running_ = true;
  bool signalled_ = false;  // SIGTERM was passed on, so processes that outlive the command have had it
  bool ending_ = false;
};

}  // namespace

void record_inheritance(std::span<char*> command_line) {
  inheritance.command_line = {command_line.front(), std::strchr(command_line.back(), 0)};
  for_each_numbered("/proc/self/fd", [](int directory, int descriptor) {
    if (descriptor != directory) inheritance.descriptors.push_back(descriptor);
  });
  // Like other filters, kvctl ends silently if the reader of its output has exited.
  for (const int number : {SIGPIPE, SIGCHLD}) {
    if (signal(number, SIG_DFL) == SIG_IGN) inheritance.ignored_signals.push_back(number);
  }
}

void become_helper(const char* name, std::span<const int> kept) {
  rename_process(name);
  for_each_numbered("/proc/self/fd", [kept](int directory, int descriptor) {
    if (descriptor != directory && std::ranges::count(kept, descriptor) == 0) close(descriptor);
  });
}

void supervise(const SupervisorPlan& plan) {
  rename_process(kSupervisorName);
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  signal(SIGCHLD, SIG_DFL);
  for_each_numbered("/proc/self/fd", [&plan](int directory, int descriptor) {
    const auto is_in = [descriptor](const auto& list) { return std::ranges::count(list, descriptor) != 0; };
    const bool is_inherited =
        inheritance.command_line.empty() ? fcntl(descriptor, F_GETFD) == 0 : is_in(inheritance.descriptors);
    if (!is_inherited && !is_in(plan.streams) &&
        !is_in(std::array{directory, plan.control, plan.exec_error, plan.terminal_guard}))
      close(descriptor);
  });
  const int terminal = open("/dev/tty", O_RDONLY | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
  const bool own_group = terminal < 0;
  if (!own_group) close(terminal);
  const pid_t command = fork();
  if (command < 0) fail_to_start(plan);
  if (command == 0) exec_command(plan, own_group);
  close(plan.exec_error);
  if (own_group) setpgid(command, command);  // in case an order comes before the command has done so
  const pid_t group = own_group ? command : getpgrp();
  setsid();
  Supervisor(plan, command, group, own_group).run();
  _exit(0);
}

}  // namespace tools
