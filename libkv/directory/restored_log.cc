#include "libkv/directory/restored_log.h"

#include <filesystem>
#include <string>
#include <vector>

#include "libkv/directory/layout.h"
#include "libkv/directory/link_tree.h"
#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"

namespace kv {

raft::Result<bool> is_restored_elsewhere(const MemberFiles& member) {
  const raft::FileSystem& files = member.files();
  const std::string usual = member.directory().usual_log();
  if (!member.has(kRestoredFile) || !raft::database_exists(files.env(), usual)) return false;
  // A link or a mount may lead to the same directory.
  if (!files.inode(usual) || files.inode(usual) == files.inode(member.log())) return false;
  ASSIGN_OR_RETURN(const auto of_log, files.read(usual + "/" + raft::kLineageFile));
  ASSIGN_OR_RETURN(const auto of_state, files.read(member.state_lineage_file()));
  return of_log.has_value() && of_log == of_state && of_log != raft::kUnreadableContent;
}

raft::Result<void> move_restored_log(const MemberFiles& member) {
  raft::FileSystem& files = member.files();
  const std::string from = member.directory().usual_log();
  ASSIGN_OR_RETURN(const auto lock,
                   DataDirectory(member.directory().root(), from, member.directory().disk()).lock_log());
  ASSIGN_OR_RETURN(const bool is_still_due, is_restored_elsewhere(member));
  if (!is_still_due) return {};  // another process has had the lock first
  ASSIGN_OR_RETURN(const Identity identity, member.identity());
  ASSIGN_OR_RETURN(const auto lineage, files.read(member.state_lineage_file()));
  if (!lineage || *lineage == raft::kUnreadableContent)
    return raft::fail(raft::ErrorCode::kCorruption, member.state_lineage_file(), "can no longer be read");
  ASSIGN_OR_RETURN(raft::Paths parts, files.list(from));
  std::erase_if(parts, [&files](const std::filesystem::path& part) {
    return !part.filename().string().starts_with(raft::kSegmentPrefix) && !files.size(part);
  });

  // The lineage comes first. It shows a later attempt that the files beside it may be replaced.
  RETURN_IF_ERROR(layout::create_private(files, member.log()));
  RETURN_IF_ERROR(files.write(member.log_lineage_file(), *lineage));
  for (const std::filesystem::path& part : parts) {
    if (part.filename() == raft::kLineageFile || part.filename() == "LOCK") continue;
    const std::string copy = member.log() + "/" + part.filename().string();
    RETURN_IF_ERROR(files.remove_all(copy));
    RETURN_IF_ERROR(link_tree(files, part, copy));
  }
  RETURN_IF_ERROR(files.sync(member.log()));
  RETURN_IF_ERROR(member.record_log_and_place(identity));

  // This completes the move: without CURRENT, the original is no log.
  RETURN_IF_ERROR(files.remove(from + "/CURRENT"));
  for (const std::filesystem::path& part : parts) RETURN_IF_ERROR(files.remove_all(part));
  files.remove_if_empty(from);
  return {};
}

}  // namespace kv
