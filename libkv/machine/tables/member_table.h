// The member table of libraft as a table of the store: its rows, its commands, and etcd's errors.
#pragma once

#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/export.h"
#include "libkv/machine/command.h"
#include "libkv/mvcc/range.h"
#include "libkv/mvcc/table_row.h"
#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "libraft/membership/member_table.h"

namespace kv {

using Row = TableRow;

/// The row of a member in the database (libkv/mvcc/FORMAT.md).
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

class Store;

/// The checks are etcd's, in etcd's order (ETCD_API.md#cluster).
class StoredMemberTable : public raft::MemberTable {
 public:
  using raft::MemberTable::MemberTable;
  static raft::Result<StoredMemberTable> from_rows(const std::vector<Row>& rows);

  void publish(const PublishMemberOp& op) { raft::MemberTable::publish(op.member, op.name, op.client_urls); }
  /// `inherits_urls` needs kInheritedUrlsVersion, and `is_announced` needs kSwappedUrlsVersion.
  std::expected<MemberInfo, KvError> add(const AddMemberOp& op, bool inherits_urls = true);
  std::expected<MemberInfo, KvError> remove(const RemoveMemberOp& op);
  std::expected<MemberInfo, KvError> update(const UpdateMemberOp& op, bool is_announced = false);
  std::expected<MemberInfo, KvError> promote(const PromoteMemberOp& op);

  /// The rows that have changed since the last call. `keep_urls`: whether those of removed members may
  /// contain peer URLs (kRemovedUrlsVersion).
  [[nodiscard]] std::vector<Row> take_changed_rows(bool keep_urls = true);
};

raft::Result<StoredMemberTable> load_members(const Store& store);

}  // namespace kv
