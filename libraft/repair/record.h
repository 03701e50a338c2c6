// The record of the repairs of a data directory (README.md). Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/core/membership.h"
#include "libraft/export.h"

namespace raft {

enum class DamagedPart : std::uint8_t {
  kState,  ///< the state is fetched again, and the member goes on voting
  kLog,    ///< the log or the identity; the member may have forgotten a vote or an entry, so it is replaced
};

/// Describes the last repair.
struct RepairRecord {
  std::uint64_t number = 0;  ///< counts the repairs; 0 if there was none
  std::uint64_t time = 0;    ///< when the repair began, in seconds since 1970
  bool is_under_way = false;
  DamagedPart part = DamagedPart::kState;
  Index applied;                    ///< the damaged state had applied at least this; the log must reach it
  Identity owner;                   ///< the member whose files are damaged
  std::vector<MemberInfo> members;  ///< the other members, which a member without a state does not know

  bool operator==(const RepairRecord&) const = default;
};

RAFT_EXPORT std::string encode_repair_record(const RepairRecord& record);
/// Returns nothing if the text is damaged or has another format.
RAFT_EXPORT std::optional<RepairRecord> decode_repair_record(std::string_view text);

}  // namespace raft
