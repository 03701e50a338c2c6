// The proof that a log and a state belong together (FORMAT.md). Pure functions.
//
// Copies of a member can only go separate ways in different processes. So each start draws a random ID and
// stores it with both parts, before it changes anything else.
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
    kSame,     ///< the log has seen the start of the state
    kOther,    ///< the log is an outdated copy, or has another history
  };

  Kind kind = Kind::kUnknown;
  /// Later entries of the log were written after its next start. A state that is further has applied others.
  Index shared_until{UINT64_MAX};
};

/// `of_state` must not be empty. The last of its starts that the log lists counts.
RAFT_EXPORT Kinship kinship(const Lineage& of_state, const Lineage& of_log);

}  // namespace raft
