// Tells the files of a log from a copy of them (FORMAT.md#copies). Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace raft {

/// What the file system says about a file. Times are in nanoseconds since 1970.
struct FileOrigin {
  std::uint64_t inode = 0;
  std::uint64_t born = 0;  ///< 0 if the file system does not record it
  std::uint64_t modified = 0;
};

/// The files of a log after one of its starts.
struct LogOrigin {
  std::uint64_t start = 0;  ///< StartRecord::number; 0 if the lineage is missing or damaged
  FileOrigin directory;
  FileOrigin lineage;  ///< every start creates this file anew
};

std::string encode_log_origin(const LogOrigin& origin);
/// Returns nothing if `text` is damaged or has a later format.
std::optional<LogOrigin> decode_log_origin(std::string_view text);

/// Whether `found` consists of other files than those that a start has recorded.
bool has_other_files(const LogOrigin& recorded, const LogOrigin& found);

/// Whether one of `files` was put there since the last start, by a program that preserves times of
/// modification. This needs no record, and also finds a copy that has replaced only the changed files.
bool has_backdated_file(const LogOrigin& found, std::span<const FileOrigin> files);

}  // namespace raft
