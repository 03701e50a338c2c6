// Errors with a code for programs and a description for people.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "libraft/export.h"

namespace raft {

/// The kind of a failure, for code that handles it. Use `switch` without a default case, so that the compiler
/// reports missing codes.
enum class ErrorCode {
  kInvalidArgument,  ///< the input is invalid; the same call fails again
  kNotFound,         ///< the requested object does not exist
  kAlreadyExists,    ///< the object already exists
  kCorruption,       ///< data on disk or from the network is damaged
  kIo,               ///< an I/O operation failed; it must not be retried for the same data
  kNoSpace,          ///< the disk is full
  kUnavailable,      ///< temporarily unavailable: no leader, a lost connection or a full queue
  kTimeout,          ///< timed out; the operation may or may not have taken effect
  kCancelled,        ///< cancelled by the caller, or because the process is stopping
  kMismatch,         ///< belongs to another cluster or member, or has an unsupported format version
  kLimit,            ///< exceeds a limit, which the message names
};

/// Returns the name of the code as it is written to the log, for example "invalid-argument".
RAFT_EXPORT std::string_view name(ErrorCode code);

/// A reason of a failure that callers treat differently from others with the same code. Nothing is damaged
/// then. It is determined where the failure happens, and an error that reports another one keeps it. An error
/// that reports several has the greatest of their causes.
enum class Cause : std::uint8_t {
  kOther,
  kTlsMismatch,   ///< the two sides of a new connection refuse each other's TLS, and will after a restart
  kNoDescriptor,  ///< this process or the system has no free file descriptor
  kNoThread,      ///< the system has refused a new thread
  kNoRoom,        ///< work that can wait was not begun, because the disk has too little space for it
};

/// An error with its context: `where` is a file, an address or an option, `what` describes the failure.
struct RAFT_EXPORT Error {
  ErrorCode code;
  std::string where;
  std::string what;
  Cause cause = Cause::kOther;
  std::string remedy = {};  ///< what the user can do about it; may be empty

  /// Returns "where: what".
  [[nodiscard]] std::string fault() const;
  /// Returns "where: what; remedy".
  [[nodiscard]] std::string text() const;
  /// Returns this error with `step` at the end of its remedy.
  [[nodiscard]] Error with_remedy(std::string_view step) const;

  bool operator==(const Error&) const = default;
};

}  // namespace raft
