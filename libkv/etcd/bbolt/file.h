// The file that contains a database.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "libkv/export.h"
#include "libraft/base/result.h"

namespace kv::bbolt {

/// Bytes that can be read at any position. The functions are thread-safe.
class RandomAccessBytes {
 public:
  virtual ~RandomAccessBytes() = default;

  [[nodiscard]] virtual std::uint64_t size() const = 0;
  /// Returns exactly `count` bytes. The caller has to check that they are within size().
  [[nodiscard]] virtual raft::Result<std::string> read(std::uint64_t offset, std::size_t count) const = 0;
  /// The name for error messages.
  [[nodiscard]] virtual const std::string& name() const = 0;
};

/// Opens a regular file for reading. While it is open, bbolt does not open it for writing. Fails with
/// kNotFound if it does not exist, with kInvalidArgument if it is not a regular file, with kUnavailable if a
/// process like etcd has opened it for writing, and with kIo for all other errors.
KV_EXPORT raft::Result<std::unique_ptr<RandomAccessBytes>> open_file(const std::string& path);
/// Also opens a file to which a process is writing. What is read from it may then be inconsistent.
KV_EXPORT raft::Result<std::unique_ptr<RandomAccessBytes>> open_busy_file(const std::string& path);

}  // namespace kv::bbolt
