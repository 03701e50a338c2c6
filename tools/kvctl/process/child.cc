#include "tools/kvctl/process/child.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <string_view>
#include <system_error>

namespace tools::kvctl {
namespace {

/// The kernel limits a variable, including its name, to 128 KiB (MAX_ARG_STRLEN).
constexpr std::size_t kVariableBytesMax = 120 * 1024;

std::vector<char*> pointers(std::vector<std::string>& texts) {
  std::vector<char*> all;
  all.reserve(texts.size() + 1);
  for (std::string& text : texts) all.push_back(text.data());
  all.push_back(nullptr);
  return all;
}

std::vector<std::string> environment_with(const EnvironmentVariables& variables) {
  std::vector<std::string> all;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    const bool replaced = std::ranges::any_of(
        variables, [text](const auto& variable) { return text.starts_with(variable.first + "="); });
    if (!replaced) all.emplace_back(text);
  }
  for (const auto& [name, value] : variables) {
    if (fits_environment(value)) all.push_back(name + "=" + value);
  }
  return all;
}

/// Runs in the child process. Calls only functions that are safe although other threads of the parent may
/// have held locks during fork().
[[noreturn]] void exec_command(char* const* words, char* const* environment, const ChildOptions& options,
                               int error_pipe) {
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  if (options.own_group) setpgid(0, 0);
  if (options.input >= 0) dup2(options.input, STDIN_FILENO);
  if (options.output >= 0) dup2(options.output, STDOUT_FILENO);
  execvpe(words[0], words, environment);
  const int error = errno;
  static_cast<void>(!write(error_pipe, &error, sizeof(error)));
  _exit(kExitNotFound);
}

Failure cannot_run(const std::string& program, int error) {
  const ExitCode exit = error == ENOENT || error == ENOTDIR ? kExitNotFound : kExitCannotRun;
  return {exit, program + ": " + std::generic_category().message(error)};
}

}  // namespace

bool fits_environment(const std::string& value) {
  return value.size() <= kVariableBytesMax && value.find('\0') == std::string::npos;
}

Outcome<std::unique_ptr<Child>> Child::start(Notifier& notifier, const ChildOptions& options) {
  std::vector<std::string> words = options.words;
  std::vector<std::string> environment = environment_with(options.variables);
  const std::vector<char*> word_pointers = pointers(words);
  const std::vector<char*> environment_pointers = pointers(environment);
  int error_pipe[2];  // closed by a successful exec; otherwise receives the error number
  if (pipe2(error_pipe, O_CLOEXEC) != 0)
    return refuse(kExitOs, "pipe: " + std::generic_category().message(errno));
  const pid_t pid = fork();
  if (pid == 0) exec_command(word_pointers.data(), environment_pointers.data(), options, error_pipe[1]);
  const int fork_error = errno;
  close(error_pipe[1]);
  int error = 0;
  const ssize_t bytes_read = pid < 0 ? 0 : read(error_pipe[0], &error, sizeof(error));
  close(error_pipe[0]);
  if (pid < 0) return refuse(kExitOs, "fork: " + std::generic_category().message(fork_error));
  // The parent sets the group as well, so that the group exists before the first signal is sent to it.
  if (options.own_group) setpgid(pid, pid);
  if (bytes_read == sizeof(error)) {
    waitpid(pid, nullptr, 0);
    return refuse(cannot_run(options.words[0], error));
  }
  return std::make_unique<Child>(notifier, Process{pid, options.own_group});
}

Child::Child(Notifier& notifier, Process process)
    : notifier_(notifier), process_(process), waiter_([this] { wait(); }) {}

Child::~Child() {
  waiter_.join();
}

void Child::wait() {
  // The process remains a zombie until ended_ is set, so its PID is not reused and signal() cannot reach
  // another process.
  siginfo_t info{};
  while (waitid(P_PID, static_cast<id_t>(process_.pid), &info, WEXITED | WNOWAIT) != 0 && errno == EINTR) {
  }
  const std::lock_guard lock(notifier_.mutex);
  if (kill_group_at_exit_ && process_.own_group) kill(-process_.pid, SIGKILL);
  waitpid(process_.pid, nullptr, 0);
  exit_code_ = info.si_code == CLD_EXITED ? info.si_status : 128 + info.si_status;
  ended_ = true;
  notifier_.changed.notify_all();
}

void Child::signal(int number) {
  const std::lock_guard lock(notifier_.mutex);
  if (!ended_) kill(process_.own_group ? -process_.pid : process_.pid, number);
}

void Child::kill_group_at_exit() {
  const std::lock_guard lock(notifier_.mutex);
  kill_group_at_exit_ = true;
}

Outcome<int> run_child(const ChildOptions& options) {
  Notifier notifier;
  TRY_ASSIGN(const auto child, Child::start(notifier, options));
  std::unique_lock lock(notifier.mutex);
  notifier.changed.wait(lock, [&child] { return child->ended(); });
  return child->exit_code();
}

}  // namespace tools::kvctl
