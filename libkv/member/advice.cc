#include "libkv/member/advice.h"

#include "libkv/directory/member_files.h"

namespace kv::member {

raft::Error with_repair_advice(raft::Error error, const DataDirectory& directory, raft::DamagedPart part) {
  // A copy that was made while the member was running can lack a file.
  const bool is_damage =
      error.code == raft::ErrorCode::kCorruption || error.code == raft::ErrorCode::kNotFound;
  if (!is_damage || !directory.is_in_use()) return error;
  const auto survey = MemberFiles(directory).survey();
  return survey ? error.with_remedy(remedy_for_damage(*survey, part == raft::DamagedPart::kLog)) : error;
}

raft::Error with_space_advice(raft::Error error) {
  if (error.code != raft::ErrorCode::kNoSpace) return error;
  return error.with_remedy(
      "free space on this disk, or enlarge it, and start this member again: it still has all its data");
}

}  // namespace kv::member
