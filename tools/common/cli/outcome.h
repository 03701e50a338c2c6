// The result type of the command line tools: a value, or an exit code with an error message.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <utility>

#include "libkv/client/error.h"
#include "libraft/base/result.h"

namespace tools {

/// Exit codes of all programs of this project (EXIT STATUS in kvctl(1)). Codes from 64 to 78 are those of
/// sysexits.h.
enum ExitCode : int {
  kExitOk = 0,
  kExitNo = 1,            ///< the answer is no: nothing found, not healthy, or different
  kExitConflict = 2,      ///< a condition of a write was not met
  kExitUnknown = 3,       ///< a write was sent, and it is not known whether it was applied
  kExitUsage = 64,        ///< invalid options or arguments
  kExitData = 65,         ///< malformed input, or a damaged log or database
  kExitNoInput = 66,      ///< a file or directory does not exist
  kExitUnavailable = 69,  ///< no server could be reached; for a server: its address is in use
  kExitSoftware = 70,     ///< an internal error of this program
  kExitOs = 71,
  kExitCantCreate = 73,
  kExitIo = 74,
  kExitTemporary = 75,  ///< a temporary failure; a write was certainly not applied
  kExitProtocol = 76,   ///< the server does not support the API
  kExitNoPermission = 77,
  kExitConfig = 78,  ///< an invalid setting
  kExitLimit = 79,   ///< too large, out of space, or a compacted or future revision
  kExitLost = 122,   ///< a lock or a lease was lost, and the command that ran under it was killed
  kExitTimeout = 124,
  kExitCannotRun = 126,  ///< a command exists, but cannot be run
  kExitNotFound = 127,   ///< a command does not exist
};

/// The exit codes of etcdctl and etcdutl, which replace ours under those names.
enum class EtcdExit : std::uint8_t {
  kError = 1,
  kBadConnection = 2,  ///< also a login that has failed
  kInvalidInput = 3,   ///< a malformed transaction
  kBadFeature = 4,     ///< an unknown or unsupported choice, such as an output format
  kInterrupted = 5,
  kBadArguments = 128,
};

/// An error that ends a command: its exit code, and a message of one line, which is empty if the exit code
/// says enough.
struct Failure {
  ExitCode exit = kExitSoftware;
  std::string text;
  EtcdExit of_etcd = EtcdExit::kError;
  bool is_out_of_space = false;  ///< a local disk is full, or its quota is exceeded
  raft::Cause cause = raft::Cause::kOther;
  kv::client::Reason reason = kv::client::Reason::kOther;
  std::string_view option = {};  ///< set if `text` begins with an option that a file may have set instead

  bool operator==(const Failure& other) const { return exit == other.exit && text == other.text; }
};

/// Like raft::Result, but the error has an exit code, which distinguishes more cases than raft::ErrorCode.
template <class T>
class [[nodiscard]] Outcome : public std::expected<T, Failure> {
 public:
  using std::expected<T, Failure>::expected;
};

/// Creates an error to return, for example: `return refuse(kExitUsage, "--limit: not a number");`
inline std::unexpected<Failure> refuse(ExitCode exit, std::string text,
                                       raft::Cause cause = raft::Cause::kOther) {
  return std::unexpected<Failure>(Failure{.exit = exit, .text = std::move(text), .cause = cause});
}
inline std::unexpected<Failure> refuse(Failure failure) {
  return std::unexpected<Failure>(std::move(failure));
}
inline std::unexpected<Failure> refuse_usage(std::string text) {
  return refuse(Failure{kExitUsage, std::move(text), EtcdExit::kBadArguments});
}

/// For a system call on `path` that has just failed: the message has the reason in errno.
std::unexpected<Failure> refuse_errno(ExitCode exit, const std::string& path);

/// Returns the exit code and the message with which a tool ends because of `error`.
Failure failure_of(const raft::Error& error);

/// Lets TRY and TRY_ASSIGN take the results of the libraries.
inline std::unexpected<Failure> refuse(const raft::Error& error) {
  return refuse(failure_of(error));
}

template <class T>
Outcome<T> outcome_of(raft::Result<T> result) {
  if (!result) return refuse(result.error());
  return std::move(*result);
}

inline Outcome<void> outcome_of(const raft::Result<void>& result) {
  return result ? Outcome<void>() : refuse(result.error());
}

/// Fails if this user cannot list the files in `directory`: with 77 without permission, 66 if it does not
/// exist, else 74.
Outcome<void> check_readable(const std::string& directory);

}  // namespace tools

// NOLINTBEGIN(bugprone-macro-parentheses): a declaration cannot be in parentheses
#define TOOLS_TRY_INNER(outcome, target, expression)    \
  auto outcome = (expression);                          \
  if (!outcome) [[unlikely]]                            \
    return ::tools::refuse(std::move(outcome.error())); \
  target = std::move(*outcome)

/// Assigns the value of `expression` (an Outcome<T>) to `target`, or returns its failure to the caller.
#define TRY_ASSIGN(target, expression) TOOLS_TRY_INNER(RAFT_CONCAT(outcome_, __LINE__), target, expression)

/// Returns the failure of `expression` (an Outcome<void>) to the caller.
#define TRY(expression)                                         \
  do {                                                          \
    if (auto outcome_ = (expression); !outcome_) [[unlikely]] { \
      return ::tools::refuse(std::move(outcome_.error()));      \
    }                                                           \
  } while (false)
// NOLINTEND(bugprone-macro-parentheses)
