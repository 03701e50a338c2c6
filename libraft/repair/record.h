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
  kState,  ///< it is fetched again, and the member goes on voting
  kLog,    ///< or the identity. The member may have forgotten a vote or an entry, so it is replaced
};

/// Describes the last repair.
struct RepairRecord {
  std::uint64_t number = 0;  ///< counts the repairs; 0 if there was none
  std::uint64_t time = 0;    ///< at which it began, in seconds since 1970
  bool is_under_way = false;
  DamagedPart part = DamagedPart::kState;
  Index applied;                    ///< by the damaged state, as far as that is known; the log must reach it
  Identity owner;                   ///< of the damaged files
  std::vector<MemberInfo> members;  ///< with their IDs and peer URLs, which a member without a state lacks

  bool operator==(const RepairRecord&) const = default;
};

RAFT_EXPORT std::string encode_repair_record(const RepairRecord& record);
/// Returns nothing if the text is damaged or has another format.
RAFT_EXPORT std::optional<RepairRecord> decode_repair_record(std::string_view text);

}  // namespace raft
