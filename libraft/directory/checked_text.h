// Adds and verifies the checksum line at the end of a small text file (FORMAT.md).
#pragma once

#include <string>
#include <string_view>

#include "libraft/base/checksum.h"
#include "libraft/base/result.h"
#include "libraft/base/units.h"

namespace raft {

inline constexpr std::string_view kChecksumWord = "checksum ";

inline std::string with_checksum_line(std::string_view body) {
  return std::string(body).append(kChecksumWord).append(format_hex(checksum(body), 16)).append("\n");
}

/// Returns the lines between `head` and the checksum. Errors: kCorruption, and kMismatch for an intact file
/// with another head.
inline Result<std::string_view> checked_lines(std::string_view text, std::string_view head,
                                              const char* name) {
  const std::string_view body = text.substr(0, text.rfind(kChecksumWord));
  if (text != with_checksum_line(body)) return fail(ErrorCode::kCorruption, name, "is damaged");
  if (!body.starts_with(head))
    return fail(ErrorCode::kMismatch, name, "has a format that this version does not support");
  return body.substr(head.size());
}

}  // namespace raft
