// The record of a change to a data directory that takes several steps, and that the next start completes
// (FORMAT.md#the-pending-procedure). Pure functions.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/core/types.h"
#include "libraft/directory/names.h"
#include "libraft/export.h"

namespace raft {

struct Procedure {
  enum class Kind : std::uint8_t {
    kSetAside,  ///< the data of a member that is replaced gets other names
    kResync,    ///< the same, after a diverged state was kept apart
    kRecovery,  ///< the member becomes a new cluster
  };
  /// For each kind. Releases up to 0.3 have a file for each; the last one is now the record.
  static constexpr std::array kNames{kSetAsideFile, kResyncFile, kProcedureFile};

  Kind kind = Kind::kSetAside;
  Identity owner;     ///< when it was ordered; zero if that is not known
  std::string aside;  ///< the suffix, or the name of the folder, under which the old data is kept
  // Only for a recovery.
  std::uint64_t new_cluster = 0;
  EntryId base;  ///< the entry after which the new log begins

  [[nodiscard]] Identity new_owner() const { return {.cluster = new_cluster, .member = owner.member}; }
  [[nodiscard]] bool concerns(const Identity& member) const {
    return owner == Identity() || member == owner || member == new_owner();
  }
  bool operator==(const Procedure&) const = default;
};

RAFT_EXPORT std::string encode_procedure(const Procedure& procedure);
/// Format 1, which can only name a recovery, and has no checksum.
RAFT_EXPORT std::string encode_older_recovery(const Procedure& recovery);
/// Reads both formats. Errors: kCorruption, and kMismatch for a record of a later release.
RAFT_EXPORT Result<Procedure> decode_procedure(std::string_view text);
/// These two are for the file with one of Procedure::kNames. That of a resync is only read.
RAFT_EXPORT std::string encode_order(std::string_view name, const Procedure& procedure);
RAFT_EXPORT Result<Procedure> decode_order(std::string_view name, std::string_view text);

}  // namespace raft
