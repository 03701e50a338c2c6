// The names of the small files and the folders that libraft keeps in a data directory.
// libkv/directory/names.h adds those of kvd.
#pragma once

#include <string_view>

namespace raft {

inline constexpr const char* kIdentityFile = "identity";
inline constexpr const char* kOwnerFile = "owner";      ///< in the log
inline constexpr const char* kLineageFile = "lineage";  ///< in the log, and with the state
inline constexpr const char* kInodesFile = "inodes";    ///< in the log
inline constexpr const char* kCopiedFile = "copied";    ///< in the log
inline constexpr const char* kFirstStartFile = "first-start";
inline constexpr const char* kFoundingFile = "founding";
inline constexpr const char* kFormerClusterFile = "former-cluster";
inline constexpr const char* kMemberKeyFile = "member-key";
inline constexpr const char* kPromiseFile = "lease-reads";
inline constexpr const char* kRepairsFile = "repairs";
inline constexpr const char* kNodeOptionsFile = "node-options";

// These files record a procedure that the next start completes (FORMAT.md#the-pending-procedure).
inline constexpr const char* kSetAsideFile = "set-aside";
inline constexpr const char* kResyncFile = "resync";
/// Older releases of kvd know this name, so they refuse the record instead of ignoring it.
inline constexpr const char* kProcedureFile = "recovery";

// An ID or a number follows each of these.
/// This file prevents a start, because a snapshot would then overwrite the only copy of lost entries.
inline constexpr const char* kLostHistoryPrefix = "lost-history-";
inline constexpr const char* kRepairFolderPrefix = "before-repair-";
inline constexpr std::string_view kRecoveryCopyPrefix = "before-recovery-";
inline constexpr std::string_view kDivergedStatePrefix = "snap-diverged-";

}  // namespace raft
