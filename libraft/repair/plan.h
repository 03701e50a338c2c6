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
  Index needed;  ///< a new state must include this entry, so that the log can continue it
};

/// `suspect` is the part whose use has failed with `error`, if any. Returns nothing if the error has another
/// cause, such as a part that is absent or foreign.
RAFT_EXPORT std::optional<DamagedPart> find_damaged_part(const MemberParts& parts, const Error& error,
                                                         std::optional<DamagedPart> suspect);

/// What a running member says about its own files. It knows only the damage that it has found.
struct Soundness {
  bool has_sound_log = false;
  std::optional<Index> sound_state;  ///< the last applied entry; nothing if there is no sound state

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
  /// The owners that the identity file and the log name. One of the two may be damaged.
  std::vector<Identity> owners;
  std::function<bool(const MemberInfo&)> is_own;  ///< see ClusterConfig
  bool may_replace = true;
  RepairRecord last;
  std::uint64_t now = 0;  ///< in seconds since 1970
  std::vector<PeerReport> reports;
};

/// Returns the record of the repair that may begin, or why none may. After kUnavailable, further reports can
/// change the result. kLimit means that the last repair began less than kRepairInterval ago.
RAFT_EXPORT Result<RepairRecord> plan_repair(const RepairFacts& facts);

}  // namespace raft
