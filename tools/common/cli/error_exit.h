// Exit codes for the errors of the libraries, for tools that work on files.
#pragma once

#include "libraft/base/result.h"
#include "tools/common/cli/outcome.h"

namespace tools {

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
