#include "libraft/disk/read_only.h"

#include <leveldb/db.h>

#include <utility>

#include "libraft/disk/database.h"
#include "libraft/disk/overlay_env.h"

namespace raft {

Result<std::unique_ptr<ReadOnlyDatabase>> ReadOnlyDatabase::open(leveldb::Env& env, const std::string& path,
                                                                 LogRecoveryMode mode) {
  auto opened = std::make_unique<ReadOnlyDatabase>(env, path);
  OverlayEnv& overlay = *opened->overlay_;
  const leveldb::Status pinned = overlay.pin(path);
  if (!pinned.IsNotFound()) RETURN_IF_ERROR(to_result(pinned, path));
  if (!database_exists(overlay, path)) {
    RETURN_IF_ERROR(repair_logs(overlay, path, mode));
    return fail(ErrorCode::kNotFound, path, "contains no database");
  }
  ASSIGN_OR_RETURN(opened->database_,
                   open_database(database_options(&overlay), path, mode, &opened->truncated_files_));
  return opened;
}

ReadOnlyDatabase::ReadOnlyDatabase(leveldb::Env& env, std::string path)
    : overlay_(std::make_unique<OverlayEnv>(&env)), path_(std::move(path)) {}

Result<void> ReadOnlyDatabase::verify() {
  for (const TruncatedFile& file : truncated_files_) {
    if (file.damaged)
      return fail(ErrorCode::kCorruption, file.file, "damaged after byte " + std::to_string(file.offset));
  }
  return check_tables(*overlay_, path_, database_.get());
}

ReadOnlyDatabase::~ReadOnlyDatabase() {
  overlay_->close();
  database_.reset();
}

}  // namespace raft
