#include "tools/kvd/signals.h"

#include <sys/signalfd.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <ctime>
#include <utility>

#include "tools/common/process/signals.h"

namespace tools::kvd {
namespace {

const sigset_t kEndingSignals = signal_set({SIGTERM, SIGINT});
const sigset_t kAllSignals = signal_set({SIGTERM, SIGINT, SIGHUP});

}  // namespace

void block_signals() {
  pthread_sigmask(SIG_BLOCK, &kAllSignals, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
  // The first process of a container becomes the parent of orphaned processes. When SIGCHLD is ignored, the
  // kernel removes them.
  if (getpid() == 1) std::signal(SIGCHLD, SIG_IGN);
}

int signal_descriptor() {
  static const int descriptor = signalfd(-1, &kAllSignals, SFD_CLOEXEC);
  return descriptor;
}

std::optional<int> take_signal() {
  const timespec wait{};
  const int signal = sigtimedwait(&kAllSignals, nullptr, &wait);
  if (signal < 0) return std::nullopt;
  return signal;
}

ExitOnSignal::ExitOnSignal(std::function<void(int signal)> before_exit, std::function<void()> every_second)
    : waiter_([before_exit = std::move(before_exit), every_second = std::move(every_second)] {
        const timespec second{.tv_sec = 1, .tv_nsec = 0};
        siginfo_t info{};
        int signal = -1;
        while (signal < 0) {
          every_second();
          signal = sigtimedwait(&kEndingSignals, &info, &second);
        }
        if (info.si_pid == getpid()) return;  // sent by the destructor
        before_exit(signal);
        exit_by_signal(signal);
      }) {}

ExitOnSignal::~ExitOnSignal() {
  pthread_kill(waiter_.native_handle(), SIGTERM);
  waiter_.join();
}

void exit_on_next_signal() {
  // The kernel has no default action for signals to the first process of a container, so it must exit by
  // itself.
  const auto action = getpid() == 1 ? [](int) { std::_Exit(0); } : SIG_DFL;
  for (int signal : {SIGTERM, SIGINT}) std::signal(signal, action);
  pthread_sigmask(SIG_UNBLOCK, &kEndingSignals, nullptr);
}

void exit_by_signal(int signal) {
  if (getpid() == 1) std::_Exit(0);
  exit_on_next_signal();
  std::raise(signal);
  std::_Exit(128 + signal);
}

}  // namespace tools::kvd
