// The process between a program and a command that it runs. It ends the command with all its descendants when
// the program asks for that, dies, or is suspended for too long.
#pragma once

#include <array>
#include <chrono>
#include <span>

#include "libraft/base/boot_clock.h"

namespace tools {

/// A message from the program to the supervisor. The end of the messages means that everything is to be
/// terminated.
struct SupervisorOrder {
  enum class Kind {
    kSignal,    ///< pass `signal` on to the command, and to its descendants in the same process group
    kDeadline,  ///< kill everything at `deadline`, unless a later one follows
    kRelease,   ///< the command has ended: exit, and leave its descendants alone
  };
  Kind kind = Kind::kRelease;
  int signal = 0;
  raft::BootClock::time_point deadline;
};

struct SupervisorPlan {
  char* const* words = nullptr;
  char* const* environment = nullptr;
  std::array<int, 3> streams{};  ///< see ChildOptions
  /// A socket of packets. It brings the orders, and takes the status of the command as from waitpid().
  int control = -1;
  int exec_error = -1;                 ///< a pipe that gets errno if the command cannot be started
  std::chrono::milliseconds grace{0};  ///< between SIGTERM and SIGKILL
  raft::BootClock::time_point deadline;
  int terminal_guard = -1;  ///< stays open in the supervisor; see TerminalGuard::descriptor()
};

/// Notes the descriptors and the ignored signals that the program has inherited, so that commands inherit the
/// same, and nothing else. Then restores the default actions of SIGPIPE and SIGCHLD. Call it first in main().
/// Without it, commands inherit all descriptors that lack FD_CLOEXEC.
void record_inheritance(std::span<char*> command_line);

/// For another process that cleans up after the program: renames it, and closes all descriptors except
/// `kept`. Call it after fork().
void become_helper(const char* name, std::span<const int> kept);

/// The body of the supervisor. Call it after fork(), with all signals blocked. It allocates no memory, as
/// other threads may have held locks during the fork.
///
/// If there is a terminal, the command stays in the process group of the program, so that it can use the
/// terminal and job control applies to it. Otherwise it gets a group of its own, and receives signals for the
/// program's group only once. The supervisor moves to a session of its own, and survives the death of both
/// groups.
[[noreturn]] void supervise(const SupervisorPlan& plan);

}  // namespace tools
