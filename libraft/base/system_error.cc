#include "libraft/base/system_error.h"

#include <cerrno>
#include <system_error>

#include "libraft/base/descriptors.h"

namespace raft {

Cause cause_of(const std::error_code& error) {
  const std::error_condition condition = error.default_error_condition();
  return condition.category() == std::generic_category() ? cause_of(condition.value()) : Cause::kOther;
}

std::string describe_errno(int error) {
  switch (error) {
    case EMFILE:
      return std::string(kNoDescriptorText);
    case ENFILE:
      return std::string(kNoDescriptorText) + " in system";
    case ENOSPC:
      return std::string(kNoSpaceText);
    case EDQUOT:
      return std::string(kNoQuotaText);
    default:
      return std::system_category().message(error);
  }
}

Error system_error(const std::string& path, int error) {
  if (cause_of(error) == Cause::kNoDescriptor) note_lack_of_descriptors();
  return {.code = error == ENOSPC || error == EDQUOT ? ErrorCode::kNoSpace : ErrorCode::kIo,
          .where = path,
          .what = describe_errno(error),
          .cause = cause_of(error)};
}

Error socket_error(const std::string& where, const std::error_code& error, const std::string& prefix) {
  return {ErrorCode::kUnavailable, where, prefix + error.message(), cause_of(error)};
}

}  // namespace raft
