// Turns the errno of a failed call into an Error.
#pragma once

#include <cerrno>
#include <string>
#include <string_view>
#include <system_error>

#include "libraft/base/error.h"
#include "libraft/export.h"

namespace raft {

// These errors have the same texts in every locale, because a leveldb::Status carries nothing else through a
// database. Only database_error() reads them.
inline constexpr std::string_view kNoDescriptorText = "Too many open files";
inline constexpr std::string_view kNoSpaceText = "No space left on device";
inline constexpr std::string_view kNoQuotaText = "Disk quota exceeded";

inline Cause cause_of(int error) {
  return error == EMFILE || error == ENFILE ? Cause::kNoDescriptor : Cause::kOther;
}
RAFT_EXPORT Cause cause_of(const std::error_code& error);

RAFT_EXPORT std::string describe_errno(int error);
/// For a file. The code is kNoSpace or kIo. A lack of descriptors is recorded (descriptors.h).
RAFT_EXPORT Error system_error(const std::string& path, int error);
/// For a socket or an event loop. The code is kUnavailable, and the text begins with `prefix`.
RAFT_EXPORT Error socket_error(const std::string& where, const std::error_code& error,
                               const std::string& prefix = "");

}  // namespace raft
