#include "libkv/member/advice.h"

#include "libkv/directory/member_files.h"

namespace kv::member {

raft::Error with_repair_advice(raft::Error error, const DataDirectory& directory) {
  const bool is_in_log = error.where.starts_with(directory.log());
  // As in a copy that was made while the member was running.
  const bool lacks_file =
      error.code == raft::ErrorCode::kNotFound && (is_in_log || error.where.starts_with(directory.states()));
  if ((error.code != raft::ErrorCode::kCorruption && !lacks_file) || !directory.is_in_use()) return error;
  if (const auto survey = MemberFiles(directory).survey())
    error.what += "; " + remedy_for_damage(*survey, is_in_log);
  return error;
}

raft::Error with_space_advice(raft::Error error) {
  if (error.code == raft::ErrorCode::kNoSpace)
    error.what +=
        "; free space on this disk, or enlarge it, and start this member again: it still has all its data";
  return error;
}

}  // namespace kv::member
