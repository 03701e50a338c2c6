#include "tools/backups/subprocess.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <utility>

namespace tools {
namespace {

constexpr std::size_t kErrorBytesMax = 600;

std::string one_line(std::string text) {
  text.erase(0, text.size() - std::min(text.size(), kErrorBytesMax));
  std::ranges::replace_if(text, [](char c) { return static_cast<unsigned char>(c) < ' '; }, ' ');
  while (text.ends_with(' ')) text.pop_back();
  return text;
}

}  // namespace

MemoryFile::MemoryFile(std::string_view text) : fd_(::memfd_create("kvd", MFD_CLOEXEC)) {
  if (::fchmod(fd_, S_IRUSR | S_IWUSR) != 0 || ::pwrite(fd_, text.data(), text.size(), 0) != std::ssize(text))
    ::close(std::exchange(fd_, -1));
}

MemoryFile::~MemoryFile() {
  if (fd_ >= 0) ::close(fd_);
}

std::string MemoryFile::path() const {
  return "/proc/" + std::to_string(::getpid()) + "/fd/" + std::to_string(fd_);
}

std::string MemoryFile::text() const {
  std::string all;
  std::array<char, 16384> buffer{};
  for (;;) {
    const ssize_t count = ::pread(fd_, buffer.data(), buffer.size(), static_cast<off_t>(all.size()));
    if (count <= 0) return all;
    all.append(buffer.data(), static_cast<std::size_t>(count));
  }
}

Outcome<FinishedProgram> run_subprocess(std::vector<std::string> words, std::string_view input) {
  std::vector<char*> arguments(words.size() + 1, nullptr);
  std::ranges::transform(words, arguments.begin(), [](std::string& word) { return word.data(); });
  // With files instead of pipes, the program never waits for a reader.
  const MemoryFile output;
  const MemoryFile error;
  const MemoryFile given(input);
  const bool is_ready = output.fd() >= 0 && error.fd() >= 0 && given.fd() >= 0;
  const pid_t parent = ::getpid();
  const pid_t child = is_ready ? ::fork() : -1;
  if (child < 0) return refuse(kExitOs, words.front() + ": " + std::strerror(errno));
  if (child == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (::getppid() == parent && ::dup2(output.fd(), STDOUT_FILENO) >= 0 &&
        ::dup2(error.fd(), STDERR_FILENO) >= 0 && (input.empty() || ::dup2(given.fd(), STDIN_FILENO) >= 0))
      ::execvp(arguments.front(), arguments.data());
    ::_exit(kExitNotFound);
  }
  int status = 0;
  while (::waitpid(child, &status, 0) < 0) {
    if (errno != EINTR) return refuse(kExitOs, words.front() + ": " + std::strerror(errno));
  }
  return FinishedProgram{.exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status),
                         .output = output.text(),
                         .error = one_line(error.text())};
}

}  // namespace tools
