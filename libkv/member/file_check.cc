#include "libkv/member/file_check.h"

#include <leveldb/env.h>

#include <utility>

#include "libraft/disk/disk_env.h"
#include "libraft/disk/tables.h"
#include "libraft/log/recover.h"

namespace kv::member {
namespace {

constexpr int kFileCheckAttempts = 4;
/// A file that the member removes while it is read looks like damage, but it is another file each time.
constexpr int kEqualErrorsOfDamage = 3;

raft::Result<void> verify_files_once(leveldb::Env& env, const std::string& log, const std::string& state) {
  RETURN_IF_ERROR(raft::check_files_exist(env, state));
  RETURN_IF_ERROR(raft::verify_log(env, log));
  return {};
}

}  // namespace

raft::Result<void> verify_files(const std::string& log, const std::string& state) {
  // Not the Env of the member, in which every error is final.
  const auto env = raft::make_posix_env({});
  std::string previous;
  for (int attempt = 0, equal = 0; attempt < kFileCheckAttempts; ++attempt) {
    auto verified = verify_files_once(*env, log, state);
    if (verified) return verified;
    equal = std::exchange(previous, verified.error().text()) == verified.error().text() ? equal + 1 : 1;
    if (equal == kEqualErrorsOfDamage) return verified;
  }
  return raft::fail(raft::ErrorCode::kCancelled, log, "changes too often to be verified");
}

}  // namespace kv::member
