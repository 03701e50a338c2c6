// The file operations of the Env in disk_env.cc, files in memory, and the logger of all Envs.
#pragma once

#include <leveldb/env.h>

#include <algorithm>
#include <cstdarg>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "libraft/disk/disk_env.h"
#include "libraft/disk/held_directories.h"

namespace raft {

/// NotFound for ENOENT, and otherwise an IOError.
leveldb::Status errno_status(const std::string& path, int error);

/// Like openat() with O_CREAT. A new file belongs to FilePlace::owner().
int open_or_create(const FilePlace& place, int flags, mode_t mode);

/// Syncs the directory that contains a file, which makes its creation, renaming or removal durable.
leveldb::Status sync_parent_directory(const FilePlace& place);

/// Like leveldb::Env::GetChildren().
leveldb::Status read_names(const FilePlace& directory, std::vector<std::string>& names);

/// Returns the offset of the first hole in a file, with the precision of a page. In a preallocated log file,
/// the written part ends there. Returns nullopt if the offset cannot be determined.
std::optional<std::uint64_t> first_hole(const FilePlace& place);

/// Opens a file for writing. Creates the file durably, or truncates it if it exists.
leveldb::Status open_writable(const FilePlace& place, const DiskOptions& options,
                              leveldb::WritableFile** file);

/// Opens a file for reading with pread. A disk error is then returned as a status, whereas it would end the
/// process if the file were mapped into memory (libraft/disk/README.md#f7).
leveldb::Status open_random(const FilePlace& place, leveldb::RandomAccessFile** file);
leveldb::Status open_sequential(const FilePlace& place, leveldb::SequentialFile** file);

class MemoryRandomFile final : public leveldb::RandomAccessFile {
 public:
  explicit MemoryRandomFile(std::shared_ptr<std::string> bytes) : bytes_(std::move(bytes)) {}

  leveldb::Status Read(std::uint64_t offset, std::size_t n, leveldb::Slice* result,
                       char* scratch) const override {
    *result = {scratch, bytes_->copy(scratch, n, std::min<std::size_t>(offset, bytes_->size()))};
    return leveldb::Status::OK();
  }

 private:
  const std::shared_ptr<std::string> bytes_;  // shared with the writer of the file
};

/// Needs no lock, because LevelDB opens a file for reading only after it has closed it for writing.
class MemoryWritableFile final : public leveldb::WritableFile {
 public:
  explicit MemoryWritableFile(std::shared_ptr<std::string> bytes) : bytes_(std::move(bytes)) {}

  leveldb::Status Append(const leveldb::Slice& data) override {
    if (bytes_) bytes_->append(data.data(), data.size());
    return leveldb::Status::OK();
  }
  leveldb::Status Close() override { return leveldb::Status::OK(); }
  leveldb::Status Flush() override { return leveldb::Status::OK(); }
  leveldb::Status Sync() override { return leveldb::Status::OK(); }

 private:
  const std::shared_ptr<std::string> bytes_;  // shared with the readers of the file; null: data is discarded
};

/// Discards LevelDB's own LOG, which contains nothing that its error codes do not report.
class NoLogger final : public leveldb::Logger {
 public:
  void Logv(const char* /*format*/, std::va_list /*arguments*/) override {}
};

}  // namespace raft
