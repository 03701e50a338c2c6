// Handling of SIGTERM, SIGINT and SIGHUP. The main thread waits for them, and all other threads block them.
#pragma once

#include <functional>
#include <optional>
#include <thread>

namespace tools::kvd {

/// Blocks SIGTERM, SIGINT and SIGHUP, and ignores SIGPIPE. Must be called before any thread is started.
void block_signals();

/// Returns a descriptor that is readable while one of these signals is pending, or -1 if none is free.
int signal_descriptor();
/// Returns one that is pending, if any.
std::optional<int> take_signal();

/// While an object of this class exists, SIGTERM and SIGINT end the process at once, even if its threads are
/// waiting for something. It is used while no client is served: then there is no leadership to transfer, and
/// the data on disk survives a crash at any moment. SIGHUP stays pending until take_signal is called.
class ExitOnSignal {
 public:
  /// Calls `before_exit` with the signal, and `every_second` once a second until then. Both are called on a
  /// separate thread.
  ExitOnSignal(std::function<void(int signal)> before_exit, std::function<void()> every_second);
  ~ExitOnSignal();
  ExitOnSignal(const ExitOnSignal&) = delete;
  ExitOnSignal& operator=(const ExitOnSignal&) = delete;

 private:
  std::thread waiter_;
};

/// From now on, SIGTERM and SIGINT end the process at once, so that a second signal interrupts a slow stop.
void exit_on_next_signal();

/// Ends the process as `signal` does by default, so that a shell sees the exit code 143 or 130. A process
/// with PID 1 exits with 0 (SIGNALS in kvd(8)).
[[noreturn]] void exit_by_signal(int signal);

}  // namespace tools::kvd
