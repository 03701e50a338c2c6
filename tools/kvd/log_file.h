// The files of --log-outputs, which get a copy of the log.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "libraft/base/descriptor.h"

namespace tools::kvd {

struct LogRotation {
  static constexpr std::int64_t kBackupsMax = 100;
  std::int64_t megabytes = 100;  ///< the size at which a file is rotated
  std::int64_t backups = kBackupsMax;
  std::optional<std::int64_t> days;  ///< the age at which an old file is deleted
  bool compresses = false;
};

/// Parses --log-rotation-config-json. Returns nothing unless it is empty or a JSON object.
std::optional<LogRotation> parse_log_rotation(std::string_view json);

/// Whether an item of --log-outputs names a file, and not a standard stream or the journal.
bool is_log_file(std::string_view output);

/// Appends lines to a file. A regular file is opened for each line, so that other programs may rename,
/// truncate or delete it at any time. A pipe stays open, because closing it would end its reader's input.
class LogFile {
 public:
  LogFile(std::string path, std::optional<LogRotation> rotation)
      : path_(std::move(path)), rotation_(rotation) {}

  /// Does not wait for a full pipe. After a line that was cut short, the next one begins on a new line.
  std::error_code append(std::string_view line);

 private:
  std::error_code write(std::string_view bytes);

  const std::string path_;
  const std::optional<LogRotation> rotation_;
  raft::Descriptor descriptor_;
  bool is_inside_line_ = false;
};

}  // namespace tools::kvd
