#include "libkv/member/advice.h"

#include <string>

#include "libkv/directory/member_files.h"
#include "libraft/base/escape.h"

namespace kv::member {
namespace {

/// Says how to repair a damaged data directory, such as a copy that was made while the member was running,
/// unless the error does.
std::string repair_advice(const raft::Error& error, const Config& config) {
  const bool in_log = error.where.starts_with(config.directory().log()) || error.where == "data directory";
  const bool lacks_file =
      (in_log || error.where.starts_with(config.directory().states())) && error.what.contains("No such file");
  if ((error.code != raft::ErrorCode::kCorruption && !lacks_file) || !config.directory().is_in_use())
    return "";
  if (error.what.contains("kvwal ") || error.what.contains("kvsnap ") || error.what.contains("kvctl ") ||
      error.what.contains("put the original back"))
    return "";
  const std::string directory = raft::shell_word(config.data_dir);
  const std::string log =
      config.directory().has_separate_log() ? " --wal-dir " + raft::shell_word(config.directory().log()) : "";
  const auto earlier = MemberFiles(config.directory()).own_log_elsewhere();
  return (earlier ? "; first check --wal-dir, as the log of this member was last in " + *earlier : "") +
         "; if a majority of the cluster works without this member, start it with an empty data directory; "
         "otherwise run: " +
         (in_log ? "kvwal repair " + directory + log : "kvsnap salvage " + directory + " salvaged.snap");
}

/// The identity and the owner of the log are copies of each other.
std::string identity_advice(const raft::Error& error, const DataDirectory& directory) {
  if (!error.what.starts_with("is damaged")) return "";
  if (error.where == directory.log() + "/owner")
    return "; if this is the member's own log, delete this file, and start the member again";
  if (error.where != directory.identity_file()) return "";
  const auto copy = MemberFiles(directory).copy_of_identity();
  return copy ? "; replace this file with a copy of " + raft::shell_word(*copy)
              : "; see DAMAGED DATA in kvd-recovery(7)";
}

}  // namespace

raft::Error with_advice(raft::Error error, const Config& config) {
  error.what += repair_advice(error, config) + identity_advice(error, config.directory());
  if (error.code == raft::ErrorCode::kNoSpace)
    error.what +=
        "; free space on this disk, or enlarge it, and start this member again: it still has all its data";
  return error;
}

}  // namespace kv::member
