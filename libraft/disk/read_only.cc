#include "libraft/disk/read_only.h"

#include <leveldb/db.h>

#include <utility>

#include "libraft/disk/database.h"
#include "libraft/disk/overlay_env.h"

namespace raft {

Result<std::unique_ptr<ReadOnlyDatabase>> ReadOnlyDatabase::open(leveldb::Env& env, const std::string& path,
                                                                 LogRecoveryMode mode) {
  auto overlay = std::make_unique<OverlayEnv>(&env);
  leveldb::Options options = database_options(overlay.get());
  std::vector<TruncatedFile> truncated_files;
  const leveldb::Status pinned = overlay->pin(path);
  if (!pinned.IsNotFound()) RETURN_IF_ERROR(to_result(pinned, path));
  if (!database_exists(*overlay, path)) {
    ASSIGN_OR_RETURN(truncated_files, repair_logs(*overlay, path, mode));
    return fail(ErrorCode::kNotFound, path, "contains no database");
  }
  ASSIGN_OR_RETURN(auto database, open_database(options, path, mode, &truncated_files));
  return std::make_unique<ReadOnlyDatabase>(std::move(overlay), path, std::move(database),
                                            std::move(truncated_files));
}

ReadOnlyDatabase::ReadOnlyDatabase(std::unique_ptr<OverlayEnv> overlay, std::string path,
                                   std::unique_ptr<leveldb::DB> database,
                                   std::vector<TruncatedFile> truncated_files)
    : overlay_(std::move(overlay)),
      path_(std::move(path)),
      database_(std::move(database)),
      truncated_files_(std::move(truncated_files)) {}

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
