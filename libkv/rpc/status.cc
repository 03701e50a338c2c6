#include "libkv/rpc/status.h"

#include <array>
#include <cstddef>

namespace kv::rpc {

std::string_view name(Code code) {
  // In the order of their numbers.
  static constexpr std::array kNames = {
      "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
      "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
      "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
      "DataLoss", "Unauthenticated"};
  const auto number = static_cast<std::size_t>(code);
  return number < kNames.size() ? kNames[number] : "Unknown";
}

}  // namespace kv::rpc
