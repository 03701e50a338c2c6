// Reads damaged files past the places that the disk cannot read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "libraft/base/result.h"
#include "libraft/export.h"

namespace leveldb {
class Env;
class RandomAccessFile;
}  // namespace leveldb

namespace raft {

/// Returns the bytes 0xff for each page that cannot be read, and remembers where it is. Such a page fails its
/// checksums like any other damage, whereas zeros could pass for the end of a log.
class RAFT_EXPORT BadSectors {
 public:
  /// Returns fewer bytes at the end of the file. A page that cannot be read ends the result if it is not
  /// within `size`, because a disk that has failed completely reports no end of the file.
  Result<std::string> read(const leveldb::RandomAccessFile& file, const std::string& path, std::uint64_t size,
                           std::uint64_t offset, std::size_t bytes);
  Result<std::string> read_whole(leveldb::Env& env, const std::string& path);

  [[nodiscard]] bool is_in(const std::string& path) const { return pages_.contains(path); }
  /// Names the spans that were found, for a message. Empty if there are none.
  [[nodiscard]] std::string describe() const;

 private:
  std::map<std::string, std::set<std::uint64_t>> pages_;  // their numbers, by the path of the file
};

}  // namespace raft
