#include "libkv/member/file_check.h"

#include <leveldb/env.h>

#include <utility>

#include "libkv/member/last_start.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/tables.h"
#include "libraft/log/recover.h"

namespace kv::member {
namespace {

constexpr int kFileCheckAttempts = 4;
/// A file that the member removes while it is read looks like damage, but it is another file each time.
constexpr int kEqualErrorsOfDamage = 3;

raft::Result<void> verify_files_once(leveldb::Env& env, const DataDirectory& directory,
                                     const std::string& state, raft::Index applied) {
  ASSIGN_OR_RETURN(const Identity identity, directory.identity());
  RETURN_IF_ERROR(directory.check_log(identity));
  RETURN_IF_ERROR(read_last_start(directory));
  RETURN_IF_ERROR(raft::check_database_files(env, state));
  ASSIGN_OR_RETURN(const raft::RecoveredLog log, raft::verify_log(env, directory.log()));
  if (log.state.last < applied && !log.is_new) {
    return raft::fail(
        raft::ErrorCode::kCorruption, directory.log(),
        "ends with entry " + std::to_string(log.state.last.value()) + ", before the last applied one");
  }
  return {};
}

}  // namespace

raft::Result<void> verify_files(const DataDirectory& directory, const std::string& state,
                                raft::Index applied) {
  // Not the Env of the member, in which every error is final.
  const auto env = raft::make_posix_env({});
  std::string previous;
  for (int attempt = 0, equal = 0; attempt < kFileCheckAttempts; ++attempt) {
    auto verified = verify_files_once(*env, directory, state, applied);
    if (verified) return verified;
    equal = std::exchange(previous, verified.error().text()) == verified.error().text() ? equal + 1 : 1;
    if (equal == kEqualErrorsOfDamage) return verified;
  }
  return raft::fail(raft::ErrorCode::kCancelled, directory.log(), "changes too often to be verified");
}

}  // namespace kv::member
