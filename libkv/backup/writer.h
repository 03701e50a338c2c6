// Writes the entries of one member to an archive.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "libkv/backup/segment.h"
#include "libraft/base/result.h"

namespace kv::backup {

/// Creates its own segments, and never changes those of others. Thread: one.
class KV_EXPORT ArchiveWriter {
 public:
  /// `directory` must exist.
  ArchiveWriter(std::string directory, std::uint64_t cluster, std::uint64_t member)
      : directory_(std::move(directory)), cluster_(cluster), member_(member) {}
  ~ArchiveWriter() { close(); }
  ArchiveWriter(const ArchiveWriter&) = delete;
  ArchiveWriter& operator=(const ArchiveWriter&) = delete;

  /// Writes a run of consecutive entries. It is durable when the function returns. After an error, which may
  /// be temporary, write the same entries again: a new segment then begins with them. Errors: kNoSpace, kIo,
  /// and kAlreadyExists if another process is writing the same segment.
  [[nodiscard]] raft::Result<void> write(std::span<const raft::Entry> entries);

 private:
  [[nodiscard]] raft::Result<void> open_segment(raft::Index first);
  [[nodiscard]] raft::Result<void> append(std::string_view bytes);
  void close();

  const std::string directory_;
  const std::uint64_t cluster_;
  const std::uint64_t member_;
  SegmentId segment_;
  int fd_ = -1;
  std::uint64_t size_ = 0;
  std::uint64_t runs_ = 0;
  raft::Index next_;  // the entry that continues the segment
};

}  // namespace kv::backup
