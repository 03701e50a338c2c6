// Runs a command as a child process.
#pragma once

#include <sys/types.h>

#include <array>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "libraft/base/descriptor.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/process/signals.h"
#include "tools/common/process/supervisor.h"

namespace tools {

class TerminalGuard;

using EnvironmentVariables = std::vector<std::pair<std::string, std::string>>;

struct ChildOptions {
  std::vector<std::string> words;  ///< the program, which is looked up in PATH, and its arguments
  EnvironmentVariables variables;  ///< added to the environment, except for values that do not fit in one
  /// The descriptors for its standard input, output and error; -1: that of this program.
  std::array<int, 3> streams = {-1, -1, -1};
  /// The time between SIGTERM and SIGKILL when the command is terminated.
  std::chrono::milliseconds grace{5000};
  /// See Child::set_deadline().
  raft::BootClock::time_point deadline = raft::BootClock::time_point::max();
  bool restores_terminal = true;  ///< when the command has ended; see TerminalGuard
};

/// A file that is only in memory, and only readable by this user.
class MemoryFile {
 public:
  explicit MemoryFile(std::string_view text = "");

  /// Negative if the file could not be created.
  [[nodiscard]] int fd() const { return *fd_; }
  /// Where other processes find it.
  [[nodiscard]] std::string path() const;
  [[nodiscard]] std::string text() const;

 private:
  raft::Descriptor fd_;
};

/// Whether a value can be passed in an environment variable: it has no NUL bytes, and does not exceed the
/// kernel's limit.
bool fits_environment(const std::string& value);

/// A command that runs under a supervisor (see supervisor.h). If this program dies, the command is terminated
/// with all its descendants. Used by one thread; an internal thread waits for the command to end.
class Child {
 public:
  /// Starts the command. Fails with kExitNotFound if the program does not exist, with kExitCannotRun if it
  /// cannot be executed, and with kExitOs if no process can be created.
  static Outcome<std::unique_ptr<Child>> start(Notifier& notifier, const ChildOptions& options);
  /// Takes over a supervisor that is already running, and the socket to it.
  Child(Notifier& notifier, pid_t supervisor, int control, std::unique_ptr<TerminalGuard> terminal);
  /// Waits until the command has ended. If it was terminated, or ended by a signal, its descendants are
  /// terminated, and have ended as well. Otherwise they go on.
  ~Child();
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;

  /// Sends a signal to the command, and to its descendants in the same process group.
  void signal(int number) const { order({.kind = SupervisorOrder::Kind::kSignal, .signal = number}); }
  /// The command and all its descendants are killed at this time, also if this program is suspended then.
  void set_deadline(raft::BootClock::time_point deadline) const {
    order({.kind = SupervisorOrder::Kind::kDeadline, .deadline = deadline});
  }
  /// Sends SIGTERM to the command and all its descendants, and SIGKILL after ChildOptions::grace.
  void terminate() const;

  // Call these with the mutex of the Notifier held:

  [[nodiscard]] bool ended() const { return ended_; }
  /// The exit code after the process has ended. As in a shell, it is 128 plus the signal number if a signal
  /// ended the process.
  [[nodiscard]] int exit_code() const { return exit_code_; }

 private:
  void wait();
  void order(const SupervisorOrder& order) const;

  Notifier& notifier_;
  const pid_t supervisor_;
  const int control_;
  const std::unique_ptr<TerminalGuard> terminal_;  // may be null
  mutable bool terminated_ = false;
  bool by_signal_ = false;
  bool ended_ = false;
  int exit_code_ = 0;
  std::thread waiter_;  // last, because the thread uses the other members
};

/// Waits until the command has ended or `is_over` returns true, and passes signals on to the command.
/// `is_over` is called after every notification, and at least every 100 ms. Returns the last signal, or 0.
/// After a signal, nothing that the command has started outlives it.
int pass_signals(Notifier& notifier, SignalCatcher& signals, const Child& child,
                 const std::function<bool()>& is_over = {});

/// Runs a command to its end and returns its exit code. Fails like Child::start.
Outcome<int> run_child(const ChildOptions& options);

/// Like run_child(), with `input` as the standard input of the command. A signal is passed on to the command,
/// and ends this program when the command has ended.
Outcome<int> run_handler(const std::vector<std::string>& words, EnvironmentVariables variables,
                         std::string_view input);
/// The same with the open file `input`.
Outcome<int> run_handler_on_file(const std::vector<std::string>& words, EnvironmentVariables variables,
                                 int input);

struct FinishedProgram {
  int exit_code = 0;  ///< 127 if the program cannot be run; 128 + N after signal N
  std::string output;
  std::string error;  ///< its standard error
};

/// Like run_child(), but collects the output. The program is killed with its descendants if this process ends
/// first. Unless `input` is empty, that is its standard input. Fails with kExitOs if no process can be
/// created. Thread: any.
Outcome<FinishedProgram> run_collecting(ChildOptions options, std::string_view input);
/// The same without input. The result has only the end of the standard error, in one line.
Outcome<FinishedProgram> run_subprocess(std::vector<std::string> words);

}  // namespace tools
