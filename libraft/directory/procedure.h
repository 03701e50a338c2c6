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
    kSetAside,  ///< renames the data of a member that is replaced
    kResync,    ///< moves a diverged state to its own folder, and then continues as kSetAside
    kRecovery,  ///< the member becomes a new cluster
  };
  /// The name of each kind. Releases up to 0.3 write a file of each name; kvd now writes only the last.
  static constexpr std::array kNames{kSetAsideFile, kResyncFile, kProcedureFile};

  Kind kind = Kind::kSetAside;
  Identity owner;     ///< the identity when the procedure began; zero if that is not known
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
/// Encodes format 1, which can only describe a recovery, and has no checksum.
RAFT_EXPORT std::string encode_older_recovery(const Procedure& recovery);
/// Reads both formats. Errors: kCorruption, and kMismatch for a record of a later release.
RAFT_EXPORT Result<Procedure> decode_procedure(std::string_view text);
/// These two convert the content of the file `name`, one of Procedure::kNames. kResyncFile is only decoded.
RAFT_EXPORT std::string encode_order(std::string_view name, const Procedure& procedure);
RAFT_EXPORT Result<Procedure> decode_order(std::string_view name, std::string_view text);

}  // namespace raft
