// Encodes and decodes the rows of the member table in the database (libkv/mvcc/FORMAT.md).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/export.h"
#include "libkv/machine/member_info.h"
#include "libkv/mvcc/table_row.h"
#include "libraft/base/result.h"

namespace kv {

using Row = TableRow;

KV_EXPORT Row member_row(const MemberInfo& member);
/// The row that remains when a member was removed. `peer_urls` is empty once the configuration no longer
/// contains the member.
Row removed_row(raft::NodeId id, std::vector<std::string> peer_urls);

/// A decoded row.
struct DecodedMember {
  MemberInfo member;  ///< only `id` and `peer_urls` are set if the member was removed
  bool removed = false;
};

/// Fails with kCorruption for a damaged row, and with kMismatch for one in a newer format.
KV_EXPORT raft::Result<DecodedMember> decode_member(std::string_view key, std::string_view value);

}  // namespace kv
