#include "tools/common/cli/outcome.h"

#include <cerrno>
#include <filesystem>
#include <system_error>

#include "libraft/base/system_error.h"

namespace tools {
namespace {

ExitCode exit_for(raft::ErrorCode code) {
  switch (code) {
    case raft::ErrorCode::kInvalidArgument:
      return kExitUsage;
    case raft::ErrorCode::kCorruption:
    case raft::ErrorCode::kMismatch:
      return kExitData;
    case raft::ErrorCode::kNotFound:
      return kExitNoInput;
    case raft::ErrorCode::kUnavailable:
      return kExitUnavailable;
    case raft::ErrorCode::kAlreadyExists:
      return kExitCantCreate;
    case raft::ErrorCode::kLimit:
      return kExitLimit;
    case raft::ErrorCode::kIo:
    case raft::ErrorCode::kNoSpace:
    case raft::ErrorCode::kTimeout:
    case raft::ErrorCode::kCancelled:
      return kExitIo;
  }
  return kExitSoftware;
}

}  // namespace

std::unexpected<Failure> refuse_errno(ExitCode exit, const std::string& path) {
  const int error = errno;
  return refuse(Failure{.exit = exit,
                        .text = path + ": " + std::generic_category().message(error),
                        .is_out_of_space = error == ENOSPC || error == EDQUOT,
                        .cause = raft::cause_of(error)});
}

Failure failure_of(const raft::Error& error) {
  return {.exit = exit_for(error.code),
          .text = error.text(),
          .is_out_of_space = error.code == raft::ErrorCode::kNoSpace,
          .cause = error.cause};
}

Outcome<void> check_readable(const std::string& directory) {
  std::error_code error;
  const std::filesystem::directory_iterator files(directory, error);
  if (!error) {
    // Everything in a data directory is in this folder, which may have stricter permissions.
    const std::string member = directory + "/member";
    return std::filesystem::is_directory(member, error) ? check_readable(member) : Outcome<void>();
  }
  if (error == std::errc::permission_denied)
    return refuse(kExitNoPermission,
                  directory + ": permission denied; run this as root or as the user of kvd");
  const bool missing = error == std::errc::no_such_file_or_directory || error == std::errc::not_a_directory;
  return refuse(missing ? kExitNoInput : kExitIo, directory + ": " + error.message());
}

}  // namespace tools
