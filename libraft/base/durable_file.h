// Operations on files and directories, above all those whose result must survive a power failure.
#pragma once

#include <cstdint>
#include <filesystem>
#include <istream>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/ownership.h"
#include "libraft/base/result.h"

namespace raft {

/// Replaces the file `path` atomically by one with this text, which only its owner can read.
/// The new file is durable when the function returns. Errors: kNoSpace, kIo.
RAFT_EXPORT Result<void> write_durably(const std::string& path, std::string_view text,
                                       Owner owner = Owner::kCaller);

/// Creates a directory and those above it if they do not exist. They are durable when the function returns.
/// Errors: kNoSpace, kIo.
RAFT_EXPORT Result<void> create_directories_durably(const std::string& path, Owner owner = Owner::kCaller);

/// Renames a file or directory, and syncs the directory of `to`. Errors: kNoSpace, kIo.
RAFT_EXPORT Result<void> rename_durably(const std::string& from, const std::string& to);

/// Calls fsync on a file, or on a directory whose entries have changed. Errors: kNoSpace, kIo.
RAFT_EXPORT Result<void> sync_path(const std::string& path);
/// Makes the entry of `path` in its directory durable.
RAFT_EXPORT Result<void> sync_parent(const std::string& path);

/// Writes all of `bytes` to a file descriptor. Returns false if that fails; errno then has the reason.
[[nodiscard]] RAFT_EXPORT bool write_all(int fd, std::string_view bytes);

/// Reads `bytes` bytes of the open file `path` from `offset`, or fewer at its end. Errors: kIo.
RAFT_EXPORT Result<std::string> read_at(int fd, std::uint64_t offset, std::size_t bytes,
                                        const std::string& path);

/// Reads `bytes` bytes, or fewer at the end of `in` or after an error.
RAFT_EXPORT std::string read_up_to(std::istream& in, std::size_t bytes);

using Paths = std::vector<std::filesystem::path>;
/// Returns the entries of a directory, in no order. Errors: `if_missing`, kIo.
RAFT_EXPORT Result<Paths> list_directory(const std::string& path, ErrorCode if_missing = ErrorCode::kIo);

}  // namespace raft
