// How a Node writes the member table and its commands (FORMAT.md in this folder), and how the IDs and
// endpoints of the program appear there. Pure code.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/membership/member_table.h"
#include "libraft/net/options.h"

namespace raft {

/// The ID by which the program knows a member. One that has replaced another has that ID as its name.
[[nodiscard]] NodeId program_id(const MemberInfo& member);
[[nodiscard]] std::string member_name(NodeId id);

[[nodiscard]] MemberInfo member_at(const PeerAddress& address, bool has_tls);
[[nodiscard]] std::vector<MemberInfo> members_at(const std::vector<PeerAddress>& addresses, bool has_tls);
[[nodiscard]] PeerAddress address_of(const MemberInfo& member);
[[nodiscard]] std::vector<PeerAddress> addresses_of(const std::vector<MemberInfo>& members);

struct NodeTable : MemberTable {
  NodeTable() = default;
  explicit NodeTable(const std::vector<MemberInfo>& members, Removed gone = {});

  /// The program_id() of the members, in the order in which they were listed and added.
  std::vector<NodeId> order;
};

struct MemberCommand {
  enum class Kind : std::uint8_t { kAdd = 1, kRemove = 2, kReplace = 3 };

  Kind kind = Kind::kAdd;
  PeerAddress member;  ///< for kRemove, without endpoints
  /// The initial members. The table is empty until the first change fills it with them.
  std::vector<PeerAddress> initial;
  NodeId lost;  ///< only for kReplace

  bool operator==(const MemberCommand&) const = default;
};

/// Changes nothing if it fails. Repeating an addition or a removal succeeds.
[[nodiscard]] Result<void> apply_member_command(NodeTable& table, const MemberCommand& command, bool has_tls);

// The decoders return kCorruption for invalid data.

[[nodiscard]] std::string encode_member_command(const MemberCommand& command);
[[nodiscard]] Result<MemberCommand> decode_member_command(std::string_view bytes);

[[nodiscard]] std::string encode_member_info(const MemberInfo& member);
[[nodiscard]] Result<MemberInfo> decode_member_info(std::string_view bytes);

/// Whether a member has replaced another one. Releases up to 0.2 cannot read such a table.
[[nodiscard]] bool has_successors(const NodeTable& table);
[[nodiscard]] std::string encode_member_table(const NodeTable& table);
[[nodiscard]] Result<NodeTable> decode_member_table(std::string_view bytes, bool has_tls);

}  // namespace raft
