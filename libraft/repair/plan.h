// Decides what is damaged, and whether the member may repair itself (README.md). Pure functions.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/directory/parts.h"
#include "libraft/export.h"
#include "libraft/repair/record.h"

namespace raft {

/// A disk that is damaged again within this time after a repair is not repaired.
inline constexpr std::chrono::hours kRepairInterval{24};

struct Damage {
  DamagedPart part = DamagedPart::kState;
  Error error;
  Index needed;  ///< the log continues a state that includes this entry
};

/// `suspect` is the part whose use has failed with `error`, if any. Returns nothing if the error has another
/// cause, such as a part that is absent or foreign.
RAFT_EXPORT std::optional<DamagedPart> find_damaged_part(const MemberParts& parts, const Error& error,
                                                         std::optional<DamagedPart> suspect);

/// What a running member says about its own files. It knows only the damage that it has found.
struct Soundness {
  bool has_sound_log = false;
  std::optional<Index> sound_state;  ///< its last entry

  bool operator==(const Soundness&) const = default;
};

struct PeerReport {
  Identity identity;
  Soundness files;
  Membership configuration;
  std::vector<MemberInfo> members;
  bool may_replace = true;  ///< as the leader, it would replace a member that has lost its disk

  bool operator==(const PeerReport&) const = default;
};

struct RepairFacts {
  Damage damage;
  /// Whose the directory is according to its identity and to its log. One of them may be damaged.
  std::vector<Identity> owners;
  std::function<bool(const MemberInfo&)> is_own;  ///< see ClusterConfig
  bool may_replace = true;
  RepairRecord last;
  std::uint64_t now = 0;  ///< in seconds since 1970
  std::vector<PeerReport> reports;
};

/// Returns the record of the repair that may begin, or why none may. With kUnavailable, further reports can
/// change that. kLimit: the disk has failed again.
RAFT_EXPORT Result<RepairRecord> plan_repair(const RepairFacts& facts);

}  // namespace raft
