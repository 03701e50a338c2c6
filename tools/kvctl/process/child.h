// Runs a command as a child process.
#pragma once

#include <sys/types.h>

#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tools/common/outcome.h"
#include "tools/kvctl/process/notifier.h"

namespace tools::kvctl {

using EnvironmentVariables = std::vector<std::pair<std::string, std::string>>;

struct ChildOptions {
  std::vector<std::string> words;  ///< the program, which is looked up in PATH, and its arguments
  EnvironmentVariables variables;  ///< added to kvctl's environment, except for values that do not fit in one
  int input = -1;                  ///< file descriptor for standard input; -1: that of kvctl
  int output = -1;                 ///< the same for standard output
  bool own_group = false;          ///< run it in a process group of its own, which receives all signals
};

/// Whether a value can be passed in an environment variable: it has no NUL bytes, and does not exceed the
/// kernel's limit.
bool fits_environment(const std::string& value);

/// A child process. Used by one thread; an internal thread waits for the process to end.
class Child {
 public:
  struct Process {
    pid_t pid = 0;
    bool own_group = false;
  };

  /// Starts the command. Fails with kExitNotFound if the program does not exist, with kExitCannotRun if it
  /// cannot be executed, and with kExitOs if no process can be created.
  static Outcome<std::unique_ptr<Child>> start(Notifier& notifier, const ChildOptions& options);
  /// Takes over a process that is already running. Nothing else may wait for it.
  Child(Notifier& notifier, Process process);
  /// Waits until the process has ended.
  ~Child();
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;

  /// Sends a signal to the process, or to its process group if it has its own. Does nothing after the process
  /// has ended.
  void signal(int number);
  /// When the process ends, kills the remaining processes of its group.
  void kill_group_at_exit();

  // Call these with the mutex of the Notifier held:

  [[nodiscard]] bool ended() const { return ended_; }
  /// The exit code after the process has ended. As in a shell, it is 128 plus the signal number if a signal
  /// ended the process.
  [[nodiscard]] int exit_code() const { return exit_code_; }

 private:
  void wait();

  Notifier& notifier_;
  const Process process_;
  bool kill_group_at_exit_ = false;
  bool ended_ = false;
  int exit_code_ = 0;
  std::thread waiter_;  // last, because the thread uses the other members
};

/// Runs a command to its end and returns its exit code. Fails like Child::start.
Outcome<int> run_child(const ChildOptions& options);

}  // namespace tools::kvctl
