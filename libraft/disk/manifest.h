// The records of LevelDB's MANIFEST, as far as they describe its log files and tables. Pure functions.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

namespace raft {

/// A table file of a database.
struct TableFile {
  std::uint64_t level = 0;
  std::uint64_t bytes = 0;
  std::string first_key;
  std::string last_key;
};

/// What the records of a MANIFEST say about the files of a database.
struct Manifest {
  std::uint64_t oldest_log = 0;  ///< number of the oldest log file that is needed; 0: there has been none yet
  /// Number of the newest log file when the record was written. LevelDB always writes 0 here, but honours
  /// other numbers. So this also shows whether release 588fb1c has written the MANIFEST.
  std::uint64_t newest_log = 0;
  std::uint64_t last_sequence = 0;            ///< of the last change before the record was written
  std::map<std::uint64_t, TableFile> tables;  ///< those in use, by their numbers
  std::set<std::uint64_t> replaced;           ///< the numbers of those that compactions have replaced
};

/// Applies a record to `manifest`. Returns false if it cannot be decoded.
bool apply_manifest_record(std::string_view record, Manifest& manifest);

}  // namespace raft
