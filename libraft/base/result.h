// A value or an Error. Functions that can fail return it when they are called from other modules.
#pragma once

#include <expected>
#include <utility>

#include "libraft/base/error.h"

namespace raft {

/// A std::expected with an Error, whose value must not be ignored.
template <class T>
class [[nodiscard]] Result : public std::expected<T, Error> {
 public:
  using std::expected<T, Error>::expected;
};

/// Creates an error to return: `return fail(ErrorCode::kIo, path, "short write");`
inline std::unexpected<Error> fail(ErrorCode code, std::string where, std::string what) {
  return std::unexpected<Error>(Error{code, std::move(where), std::move(what)});
}

/// The same with a cause, such as that of the error which this one reports.
inline std::unexpected<Error> fail(ErrorCode code, std::string where, std::string what, Cause cause) {
  return std::unexpected<Error>(Error{code, std::move(where), std::move(what), cause});
}

/// Returns the error of a called function: `return fail(std::move(result.error()));`
inline std::unexpected<Error> fail(Error error) {
  return std::unexpected<Error>(std::move(error));
}

}  // namespace raft

/// If `expression` (a Result<void>) has failed, returns its error from the calling function.
#define RETURN_IF_ERROR(expression)                                     \
  do {                                                                  \
    if (auto raft_result_ = (expression); !raft_result_) [[unlikely]] { \
      return std::unexpected(std::move(raft_result_.error()));          \
    }                                                                   \
  } while (false)

#define RAFT_CONCAT_INNER(a, b) a##b
#define RAFT_CONCAT(a, b) RAFT_CONCAT_INNER(a, b)
#define RAFT_ASSIGN_OR_RETURN_INNER(result, target, expression) \
  auto result = (expression);                                   \
  if (!result) [[unlikely]]                                     \
    return std::unexpected(std::move(result.error()));          \
  target = std::move(*result)

/// Assigns the value of `expression` (a Result<T>) to `target`, or returns its error from the calling
/// function.
#define ASSIGN_OR_RETURN(target, expression) \
  RAFT_ASSIGN_OR_RETURN_INNER(RAFT_CONCAT(raft_result_, __LINE__), target, expression)
