#include "tools/common/process/descriptors.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <mutex>
#include <string>
#include <system_error>
#include <utility>

#include "libraft/base/system_error.h"
#include "libraft/base/thread.h"

namespace tools {
namespace {

/// An event loop, a connection, the pipe for signals and a file.
constexpr std::size_t kDescriptorsToBegin = 7;

std::terminate_handler usual_terminate = nullptr;
int exit_code_without_threads = kExitOs;

/// The stack is not unwound, because destructors could wait for the thread that does not exist.
void exit_if_threads_are_lacking() {
  try {
    if (const auto thrown = std::current_exception()) std::rethrow_exception(thrown);
  } catch (const std::system_error& error) {
    if (error.code() == std::errc::resource_unavailable_try_again) {
      std::fprintf(stderr, "Error: %s\n", std::string(raft::kNoThread).c_str());
      std::_Exit(exit_code_without_threads);
    }
  } catch (...) {
    usual_terminate();
  }
  usual_terminate();
}

}  // namespace

void exit_on_lack_of_threads(int exit_code) {
  static std::once_flag once;
  std::call_once(once, [exit_code] {
    exit_code_without_threads = exit_code;
    usual_terminate = std::set_terminate(exit_if_threads_are_lacking);
  });
}

bool begin_without_waiting() {
  exit_on_lack_of_threads();
  raft::set_descriptor_wait({});
  std::array<int, kDescriptorsToBegin> opened{};
  bool has_enough = true;
  for (int& one : opened) {
    one = ::eventfd(0, EFD_CLOEXEC);
    if (one < 0 && raft::cause_of(errno) == raft::Cause::kNoDescriptor) has_enough = false;
  }
  for (const int one : opened) {
    if (one >= 0) ::close(one);
  }
  return has_enough;
}

Failure with_true_cause(Failure failure) {
  // Scripts must still learn that a write may have been applied, or that a lock was lost.
  if (failure.exit == kExitUnknown || failure.exit == kExitLost) return failure;
  if (failure.cause == raft::Cause::kNoThread) return {kExitOs, std::string(raft::kNoThread)};
  const bool could_not_connect =
      failure.exit == kExitUnavailable && failure.cause == raft::Cause::kNoDescriptor;
  return could_not_connect ? lack_of_descriptors() : std::move(failure);
}

Failure lack_of_descriptors() {
  return {kExitOs, "Too many open files: this process may open only " +
                       std::to_string(::sysconf(_SC_OPEN_MAX)) +
                       "; raise the limit with ulimit -n, or with LimitNOFILE= in a unit of systemd"};
}

}  // namespace tools
