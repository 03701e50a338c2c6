// The files of --log-outputs, which get a copy of the log.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

namespace tools::kvd {

struct LogRotation {
  static constexpr std::int64_t kBackupsMax = 100;
  std::int64_t megabytes = 100;  ///< the size at which a file is rotated
  std::int64_t backups = kBackupsMax;
};

/// Parses --log-rotation-config-json. Returns nothing unless it is empty or a JSON object.
std::optional<LogRotation> parse_log_rotation(std::string_view json);

/// Whether an item of --log-outputs names a file, and not a standard stream or the journal.
bool is_log_file(std::string_view output);

/// Opens the file for each line, so that other programs may rename, truncate or delete it at any time.
std::error_code append_to_log_file(const std::string& path, std::string_view line,
                                   const std::optional<LogRotation>& rotation);

}  // namespace tools::kvd
