// The notes in a directory of backups that say up to when each remote is complete
// (libkv/backup/FORMAT.md#a-directory-of-backups).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/backups/service/steps/host.h"

namespace tools {

/// The note in a work directory that says up to when its remote is complete.
inline constexpr const char* kUploadNoteFile = "/complete";
/// The note with the cluster, the branch, the key and the last entry of the newest piece that was sent.
inline constexpr const char* kSentNote = "/sent";

/// `remote_id` is that of the settings, or 0 for a remote that is not configured.
Outcome<void> note_uploaded(BackupHost& host, const std::string& work, const kv::backup::History& history,
                            std::uint64_t until, std::uint64_t remote_id);

/// Returns up to when the configured remote has all writes of a history: 0 if that is not proven, nothing if
/// there is no remote. Without settings, the slowest running uploader counts, or else the one that ran last.
std::optional<std::uint64_t> uploaded_until(BackupHost& host, const std::string& root,
                                            const kv::backup::History& history,
                                            const std::optional<BackupSettings>& settings);

}  // namespace tools
