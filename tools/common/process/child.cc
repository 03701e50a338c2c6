#include "tools/common/process/child.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <system_error>

#include "libraft/base/durable_file.h"
#include "tools/common/process/terminal_guard.h"

namespace tools {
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

Failure cannot_run(const std::string& program, int error) {
  const ExitCode exit = error == ENOENT || error == ENOTDIR ? kExitNotFound
                        : error == ENOMEM                   ? kExitOs
                                                            : kExitCannotRun;
  return {exit, program + ": " + std::generic_category().message(error)};
}

constexpr std::size_t kErrorBytesMax = 600;

std::string one_line(std::string text) {
  text.erase(0, text.size() - std::min(text.size(), kErrorBytesMax));
  std::ranges::replace_if(text, [](char c) { return static_cast<unsigned char>(c) < ' '; }, ' ');
  while (text.ends_with(' ')) text.pop_back();
  return text;
}

}  // namespace

MemoryFile::MemoryFile(std::string_view text) : fd_(::memfd_create("kvd", MFD_CLOEXEC)) {
  if (::fchmod(*fd_, S_IRUSR | S_IWUSR) != 0 ||
      ::pwrite(*fd_, text.data(), text.size(), 0) != std::ssize(text))
    fd_.reset();
}

std::string MemoryFile::path() const {
  return "/proc/" + std::to_string(::getpid()) + "/fd/" + std::to_string(*fd_);
}

std::string MemoryFile::text() const {
  struct stat file{};
  if (::fstat(*fd_, &file) != 0) return "";
  return raft::read_at(*fd_, 0, static_cast<std::size_t>(file.st_size), path()).value_or("");
}

bool fits_environment(const std::string& value) {
  return value.size() <= kVariableBytesMax && value.find('\0') == std::string::npos;
}

Outcome<std::unique_ptr<Child>> Child::start(Notifier& notifier, const ChildOptions& options) {
  std::vector<std::string> words = options.words;
  std::vector<std::string> environment = environment_with(options.variables);
  const std::vector<char*> word_pointers = pointers(words);
  const std::vector<char*> environment_pointers = pointers(environment);
  auto terminal = options.restores_terminal ? std::make_unique<TerminalGuard>() : nullptr;
  std::array<int, 2> control = {-1, -1};
  std::array<int, 2> errors = {-1, -1};  // closed by a successful exec; otherwise receives the error number
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  const bool connected = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, control.data()) == 0 &&
                         pipe2(errors.data(), O_CLOEXEC) == 0;
  const pid_t pid = connected ? fork() : -1;
  if (pid == 0) {
    close(control[0]);
    supervise({.words = word_pointers.data(),
               .environment = environment_pointers.data(),
               .streams = options.streams,
               .control = control[1],
               .exec_error = errors[1],
               .grace = options.grace,
               .deadline = options.deadline,
               .terminal_guard = terminal ? terminal->descriptor() : -1});
  }
  int error = errno;
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  close(control[1]);
  close(errors[1]);
  const bool failed = pid < 0 || read(errors[0], &error, sizeof(error)) == sizeof(error);
  close(errors[0]);
  if (!failed) return std::make_unique<Child>(notifier, pid, control[0], std::move(terminal));
  close(control[0]);
  if (pid >= 0) waitpid(pid, nullptr, 0);
  if (pid < 0 || error == EAGAIN)
    return refuse(kExitOs, "cannot start a process: " + std::generic_category().message(error));
  return refuse(cannot_run(options.words[0], error));
}

Child::Child(Notifier& notifier, pid_t supervisor, int control, std::unique_ptr<TerminalGuard> terminal)
    : notifier_(notifier),
      supervisor_(supervisor),
      control_(control),
      terminal_(std::move(terminal)),
      waiter_([this] { wait(); }) {}

Child::~Child() {
  waiter_.join();
  const bool was_cut_short = terminated_ || exit_code_ > 128;
  if (!by_signal_) order({.kind = SupervisorOrder::Kind::kRelease});
  terminate();
  waitpid(supervisor_, nullptr, 0);
  close(control_);
  if (terminal_ && (was_cut_short || !terminal_->is_shared())) terminal_->restore();
}

void Child::wait() {
  int status = SIGKILL;  // if the supervisor is killed, so is the command
  // A supervisor that exits with unread orders resets the socket. The status can be read after that error.
  while (recv(control_, &status, sizeof(status), 0) < 0 && (errno == EINTR || errno == ECONNRESET)) {
  }
  const std::lock_guard lock(notifier_.mutex);
  by_signal_ = WIFSIGNALED(status);
  exit_code_ = by_signal_ ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
  ended_ = true;
  notifier_.changed.notify_all();
}

void Child::order(const SupervisorOrder& order) const {
  send(control_, &order, sizeof(order), MSG_NOSIGNAL | MSG_DONTWAIT);
}

void Child::terminate() const {
  terminated_ = true;
  shutdown(control_, SHUT_WR);
}

int pass_signals(Notifier& notifier, SignalCatcher& signals, const Child& child,
                 const std::function<bool()>& is_over) {
  int last = 0;
  std::unique_lock lock(notifier.mutex);
  for (;; notifier.changed.wait_for(lock, std::chrono::milliseconds(100))) {
    while (signals.pending()) {
      const bool has_received_it = signals.is_typed();
      last = *signals.take();
      if (!has_received_it) child.signal(last);
    }
    if (child.ended() || (is_over && is_over())) break;
  }
  if (last != 0 && child.ended()) child.terminate();
  return last;
}

Outcome<int> run_child(const ChildOptions& options) {
  Notifier notifier;
  TRY_ASSIGN(const auto child, Child::start(notifier, options));
  std::unique_lock lock(notifier.mutex);
  notifier.changed.wait(lock, [&child] { return child->ended(); });
  return child->exit_code();
}

Outcome<int> run_handler(const std::vector<std::string>& words, EnvironmentVariables variables,
                         std::string_view input) {
  const MemoryFile file(input);
  if (file.fd() < 0)
    return refuse(kExitOs, "cannot pass the input to the command: no file can be created in memory");
  return run_handler_on_file(words, std::move(variables), file.fd());
}

Outcome<int> run_handler_on_file(const std::vector<std::string>& words, EnvironmentVariables variables,
                                 int input) {
  Notifier notifier;
  std::optional<SignalCatcher> signals(std::in_place, notifier);
  TRY_ASSIGN(auto child,
             Child::start(notifier,
                          {.words = words, .variables = std::move(variables), .streams = {input, -1, -1}}));
  const int number = pass_signals(notifier, *signals, *child);
  const int exit = child->exit_code();
  child.reset();
  signals.reset();
  if (number != 0) raise(number);
  return number != 0 ? exit_code_of_signal(number) : exit;
}

Outcome<FinishedProgram> run_collecting(ChildOptions options, std::string_view input) {
  // With files instead of pipes, the program never waits for a reader.
  const MemoryFile given(input);
  const MemoryFile output;
  const MemoryFile error;
  if (std::min({given.fd(), output.fd(), error.fd()}) < 0)
    return refuse(kExitOs, options.words.front() + ": cannot create a file in memory");
  options.streams = {input.empty() ? -1 : given.fd(), output.fd(), error.fd()};
  options.grace = {};
  const Outcome<int> exit = run_child(options);
  if (exit) return FinishedProgram{*exit, output.text(), error.text()};
  if (exit.error().exit == kExitOs) return refuse(exit.error());
  return FinishedProgram{kExitNotFound, "", exit.error().text};
}

Outcome<FinishedProgram> run_subprocess(std::vector<std::string> words) {
  auto done = run_collecting({.words = std::move(words), .restores_terminal = false}, "");
  if (done) done->error = one_line(std::move(done->error));
  return done;
}

}  // namespace tools
