// The file operations of the Env in disk_env.cc, files in memory, and the logger of all Envs.
#pragma once

#include <leveldb/env.h>

#include <algorithm>
#include <cstdarg>
#include <cstdint>
#include <optional>
#include <string>

#include "libraft/disk/disk_env.h"

namespace raft {

/// Syncs the directory that contains `path`, which makes its creation, renaming or removal durable.
leveldb::Status sync_parent_directory(const std::string& path);

/// Returns the offset of the first hole in a file, with the precision of a page. In a preallocated log file,
/// the written part ends there. Returns nullopt if the offset cannot be determined.
std::optional<std::uint64_t> first_hole(const std::string& path);

/// Opens `path` for writing. Creates the file durably, or truncates it if it exists.
leveldb::Status open_writable(const std::string& path, const DiskOptions& options,
                              leveldb::WritableFile** file);

/// Opens `path` for reading with pread. A disk error is then returned as a status, whereas it would end the
/// process if the file were mapped into memory (libraft/disk/README.md#f7).
leveldb::Status open_random(const std::string& path, leveldb::RandomAccessFile** file);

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
