// What the backup service writes about itself in the data directory
// (libkv/member/FORMAT.md#notes-for-backups). Times are in milliseconds since 1970.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/export.h"

namespace kv::backup {

/// In the home of the data directory.
inline constexpr const char* kServiceRecordFile = "/archiver-service";

enum class Step : std::uint8_t { kSettings, kService, kArchive, kSave, kPrune, kUpload, kTest };
inline constexpr auto kStepNames =
    std::to_array<std::string_view>({"settings", "service", "archive", "save", "prune", "upload", "test"});
constexpr std::string_view step_name(Step step) {
  return kStepNames[static_cast<std::size_t>(step)];
}

/// A time is 0 if there is none.
struct StepRecord {
  std::uint64_t succeeded = 0;
  std::uint64_t due = 0;       ///< it should have succeeded again by then
  std::uint64_t deadline = 0;  ///< the attempt that is running should have ended by then
  std::string error;           ///< of the last attempt

  bool operator==(const StepRecord&) const = default;
};

struct ServiceRecord {
  std::uint64_t written = 0;
  std::uint64_t archive = 0;   ///< archive_id() of the settings with which the service runs
  std::uint64_t remote = 0;    ///< their remote_id()
  std::uint64_t max_loss = 0;  ///< in milliseconds
  std::string mount;           ///< the mount point on which BACKUP_DIR was last seen; empty: it never was
  std::string remote_mount;    ///< the same for a REMOTE that is a directory
  std::uint64_t keep_days = 0;
  std::map<Step, StepRecord> steps;

  bool operator==(const ServiceRecord&) const = default;
};

/// Long errors are shortened.
KV_EXPORT std::string encode_service_record(const ServiceRecord& record);
/// Returns nothing if the text is damaged. Skips the steps of later versions.
KV_EXPORT std::optional<ServiceRecord> decode_service_record(std::string_view text);
/// A damaged file is read as an empty record, because it still shows that there is a service.
KV_EXPORT std::optional<ServiceRecord> read_service_record(const std::string& home);

}  // namespace kv::backup
