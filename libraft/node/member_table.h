// The members of a Node's cluster, and the commands that change them (FORMAT.md in this folder). Pure code.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/net/options.h"

namespace raft {

struct MemberChange {
  enum class Kind : std::uint8_t { kAdd = 1, kRemove = 2 };

  Kind kind = Kind::kAdd;
  PeerAddress member;  ///< for kRemove, without endpoints
  /// The members in the options of the proposer. The first change fills the table with them.
  std::vector<PeerAddress> initial;

  bool operator==(const MemberChange&) const = default;
};

[[nodiscard]] std::string encode_member_change(const MemberChange& change);
/// kCorruption if `bytes` is not a valid change.
[[nodiscard]] Result<MemberChange> decode_member_change(std::string_view bytes);

/// Both lists are empty as long as the members have never been changed.
struct MemberTable {
  std::vector<PeerAddress> members;
  /// Their IDs are never used again. They are needed as peers until the configuration has changed.
  std::vector<PeerAddress> removed;

  /// Changes nothing if it fails. Repeating the last change of a member succeeds.
  [[nodiscard]] Result<void> apply(const MemberChange& change);
  [[nodiscard]] std::optional<MembershipTarget> target() const;
  /// Returns `given`, the addresses in the options, and those of all other members. Removed members are left
  /// out once `configuration` no longer has them.
  [[nodiscard]] std::vector<PeerAddress> addresses(const std::vector<PeerAddress>& given,
                                                   const Membership& configuration) const;

  bool operator==(const MemberTable&) const = default;
};

[[nodiscard]] std::string encode_member_table(const MemberTable& table);
/// kCorruption if `bytes` is not a valid table.
[[nodiscard]] Result<MemberTable> decode_member_table(std::string_view bytes);

}  // namespace raft
