// The names of the small files and the folders in the home of a data directory (FORMAT.md), besides those of
// libraft/directory/names.h.
#pragma once

#include <array>
#include <string_view>

#include "libraft/directory/names.h"

namespace kv {

inline constexpr const char* kLastStartFile = "last-start";
inline constexpr const char* kLastRecoveryFile = "last-recovery";
inline constexpr const char* kFormerPeersFile = "former-peers";
inline constexpr const char* kLogPlaceFile = "wal-dir";
inline constexpr const char* kRestoredFile = "restored";
inline constexpr const char* kKeepsHistoryFile = "keeps-history";
inline constexpr const char* kMoveOrderFile = "move-from-etcd";
inline constexpr const char* kMoveRecordFile = "moved-from-etcd";
inline constexpr const char* kConvertedFolder = "converted-from-etcd";
inline constexpr const char* kRecoveryWorkFolder = "recovery.partial";
/// This file keeps a restarted member from serving a diverged state. The cluster and member IDs follow.
inline constexpr const char* kDivergedPrefix = "diverged-";

// The notes for backups (backup_notes.h).
/// A tool creates this file to ask for a confirmation. The member removes it and asks a majority.
inline constexpr const char* kConfirmRequestFile = "/confirm";
/// The member's last answer.
inline constexpr const char* kConfirmationFile = "/confirmed";
/// The beginning of the names of the archivers' reports.
inline constexpr std::string_view kArchiverPrefix = "archiver-";

/// The small files that a member may keep between starts, besides its identity and the notes for backups.
inline constexpr std::array kMemberFileNames{
    raft::kFirstStartFile, raft::kFoundingFile, raft::kFormerClusterFile, raft::kPromiseFile,
    raft::kRepairsFile,    raft::kSetAsideFile, raft::kResyncFile,        raft::kProcedureFile,
    kLastStartFile,        kLastRecoveryFile,   kFormerPeersFile,         kLogPlaceFile,
    kMoveRecordFile,       kKeepsHistoryFile,   raft::kMemberKeyFile};
inline constexpr std::array kMemberFilePrefixes{raft::kLostHistoryPrefix, kDivergedPrefix};

}  // namespace kv
