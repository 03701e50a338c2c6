#include "tools/common/process/signals.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdlib>

namespace tools {
namespace {

/// Carries signal numbers from the handler to the thread. It is never closed, as a handler may still run.
std::array<int, 2> signal_pipe = {-1, -1};
std::atomic<unsigned> signals_caught = 0;  // a bit for each number

void queue_signal(int number) {
  const int error = errno;
  static_cast<void>(!write(signal_pipe[1], &number, sizeof(number)));
  errno = error;
}

void on_signal(int number, siginfo_t* info, void*) {
  signals_caught |= 1U << static_cast<unsigned>(number);
  queue_signal(info->si_code == SI_KERNEL && (number == SIGINT || number == SIGQUIT) ? -number : number);
}

}  // namespace

SignalCatcher::SignalCatcher(Notifier& notifier) : notifier_(notifier) {
  if (signal_pipe[0] < 0 && pipe2(signal_pipe.data(), O_CLOEXEC) != 0) return;
  thread_ = std::thread([this] { run(); });
  struct sigaction ours{};
  ours.sa_sigaction = on_signal;
  ours.sa_flags = SA_SIGINFO | SA_RESTART;
  for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM}) {
    struct sigaction before{};
    if (sigaction(number, nullptr, &before) != 0 || before.sa_handler == SIG_IGN) continue;
    sigaction(number, &ours, nullptr);
    before_.emplace_back(number, before);
  }
}

SignalCatcher::~SignalCatcher() {
  if (!thread_.joinable()) return;
  for (const auto& [number, before] : before_) sigaction(number, &before, nullptr);
  queue_signal(0);
  thread_.join();
  if (const auto number = take()) raise(*number);
}

void SignalCatcher::run() {
  for (int number = 0; read(signal_pipe[0], &number, sizeof(number)) == sizeof(number) && number != 0;) {
    const std::lock_guard lock(notifier_.mutex);
    caught_.push_back(number);
    notifier_.changed.notify_all();
    interrupted_.request_stop();
  }
}

std::optional<int> SignalCatcher::take() {
  if (caught_.empty()) return std::nullopt;
  const int number = std::abs(caught_.front());
  caught_.pop_front();
  return number;
}

ClosedOutput::ClosedOutput()
    : thread_([this](const std::stop_token& stop) {
        const int end = eventfd(0, EFD_CLOEXEC);
        if (end < 0) return;
        // Errors and hang-ups are reported although no event is requested.
        std::array<pollfd, 2> sources = {{{STDOUT_FILENO, 0, 0}, {end, POLLIN, 0}}};
        {
          const std::stop_callback on_stop(stop, [end] { eventfd_write(end, 1); });
          while (poll(sources.data(), sources.size(), -1) < 0 && errno == EINTR) {
          }
        }
        close(end);
        if ((sources[0].revents & (POLLERR | POLLHUP)) != 0) closed_.request_stop();
      }) {}

ExitCode exit_code_of_signal(int number) {
  return static_cast<ExitCode>(128 + number);
}

void end_by_caught_signal(int exit) {
  const int number = exit - 128;
  if (number > 0 && number < 32 && (signals_caught & (1U << static_cast<unsigned>(number))) != 0)
    raise(number);
}

}  // namespace tools
