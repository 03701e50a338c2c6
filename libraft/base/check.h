// Assertions for programming errors. Failures of disks, networks and clients are returned as Result instead.
#pragma once

#include <cstdio>
#include <cstdlib>
#include <string_view>

namespace raft {

/// Prints the failed condition with its file and line to stderr, and aborts.
[[noreturn]] inline void check_failed(std::string_view condition, std::string_view file, int line) {
  std::fprintf(stderr, "%.*s:%d: check failed: %.*s\n", static_cast<int>(file.size()), file.data(), line,
               static_cast<int>(condition.size()), condition.data());
  std::abort();
}

}  // namespace raft

/// Aborts if `condition` is false. It is enabled in every build: a member whose invariants are violated must
/// not continue.
#define RAFT_CHECK(condition)                               \
  do {                                                      \
    if (!(condition)) [[unlikely]] {                        \
      ::raft::check_failed(#condition, __FILE__, __LINE__); \
    }                                                       \
  } while (false)
