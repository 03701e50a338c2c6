#include "tools/common/process/descriptors.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <mutex>
#include <string>

namespace tools {
namespace {

/// An event loop, a connection, the pipe for signals and a file.
constexpr std::size_t kDescriptorsToBegin = 7;

std::terminate_handler usual_terminate = nullptr;

/// An exception on another thread cannot reach run_with_descriptors().
void exit_if_descriptors_are_lacking() {
  try {
    if (const auto thrown = std::current_exception()) std::rethrow_exception(thrown);
  } catch (const std::exception& error) {
    if (raft::names_lack_of_descriptors(error.what())) {
      std::fprintf(stderr, "Error: %s\n", lack_of_descriptors().text.c_str());
      std::_Exit(kExitOs);
    }
  } catch (...) {
    usual_terminate();
  }
  usual_terminate();
}

}  // namespace

bool begin_without_waiting() {
  static std::once_flag once;
  std::call_once(once, [] { usual_terminate = std::set_terminate(exit_if_descriptors_are_lacking); });
  raft::set_waits_for_descriptors(false);
  std::array<int, kDescriptorsToBegin> opened{};
  bool has_enough = true;
  for (int& one : opened) {
    one = ::eventfd(0, EFD_CLOEXEC);
    if (one < 0 && (errno == EMFILE || errno == ENFILE)) has_enough = false;
  }
  for (const int one : opened) {
    if (one >= 0) ::close(one);
  }
  return has_enough;
}

Failure lack_of_descriptors() {
  return {kExitOs, "Too many open files: this process may open only " +
                       std::to_string(::sysconf(_SC_OPEN_MAX)) +
                       "; raise the limit with ulimit -n, or with LimitNOFILE= in a unit of systemd"};
}

}  // namespace tools
