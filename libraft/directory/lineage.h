// The proof that a log and a state belong together (FORMAT.md). Pure functions.
//
// Two copies of a member can only diverge in different processes. So each start draws a random ID and stores
// it with the log and with the state, before it changes anything else.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/types.h"
#include "libraft/directory/names.h"
#include "libraft/export.h"

namespace raft {

struct StartRecord {
  std::uint64_t number = 0;  ///< one more than that of the previous start
  std::uint64_t id = 0;
  Index last;  ///< the end of the log at this start

  bool operator==(const StartRecord&) const = default;
};

/// Starts in ascending order. A log has the last kStartsMax ones, and a state only the last one, or
/// two while a start is being recorded.
using Lineage = std::vector<StartRecord>;
inline constexpr std::size_t kStartsMax = 256;

RAFT_EXPORT std::string encode_lineage(const Lineage& lineage);
/// Errors: kCorruption, and kMismatch for a later format. The result is not empty.
RAFT_EXPORT Result<Lineage> decode_lineage(std::string_view text);

/// Returns the lineage of the log after a further start. Both arguments may be empty.
RAFT_EXPORT Lineage with_start(Lineage of_log, const Lineage& of_state, std::uint64_t id, Index last);

struct Kinship {
  enum class Kind : std::uint8_t {
    kUnknown,  ///< the log no longer lists starts that long ago
    kSame,     ///< the log lists the start that the state has recorded
    kOther,    ///< the log is an outdated copy, or has another history
  };

  Kind kind = Kind::kUnknown;
  /// The end of the log at the first start that the state has missed. A state that has applied more than this
  /// got those entries from another copy of the log.
  Index shared_until{UINT64_MAX};
};

/// Tells whether the state has run with this log, judging by the last of its starts that the log lists.
/// `of_state` must not be empty.
RAFT_EXPORT Kinship kinship(const Lineage& of_state, const Lineage& of_log);

}  // namespace raft
