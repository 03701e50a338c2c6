// The member table: the members of the cluster, and the IDs of removed members, which can never be used
// again.
#pragma once

#include <cstddef>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/export.h"
#include "libkv/machine/command.h"
#include "libkv/machine/member_info.h"
#include "libkv/mvcc/range.h"
#include "libkv/mvcc/table_row.h"
#include "libraft/base/result.h"
#include "libraft/core/membership.h"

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

/// Only changed by applied commands, with etcd's checks in etcd's order (ETCD_API.md#cluster), so it is the
/// same on every member. If a method returns an error, nothing was changed. Readers get a copy. Not
/// thread-safe.
class MemberTable {
 public:
  /// The removed members, with their peer URLs as long as the configuration contains them.
  using Removed = std::map<raft::NodeId, std::vector<std::string>>;

  explicit MemberTable(std::vector<MemberInfo> members = {}, Removed removed = {});
  static raft::Result<MemberTable> from_rows(const std::vector<Row>& rows);

  /// Sets the name and the client URLs of a member. Has no effect if it is not a member, or no longer one.
  void publish(const PublishMemberOp& op);
  /// These return the member as it is after the change, or for remove() as it was before.
  /// `inherits_urls`: whether a member that replaces a learner may use the URLs of the voter that the learner
  /// was to replace (kInheritedUrlsVersion). `is_announced`: the member itself reports the new URLs, which
  /// another one may still have (kSwappedUrlsVersion).
  std::expected<MemberInfo, KvError> add(const AddMemberOp& op, bool inherits_urls = true);
  std::expected<MemberInfo, KvError> remove(const RemoveMemberOp& op);
  std::expected<MemberInfo, KvError> update(const UpdateMemberOp& op, bool is_announced = false);
  std::expected<MemberInfo, KvError> promote(const PromoteMemberOp& op);
  /// Updates the table after a configuration was applied. Learners that were waiting to become voters are
  /// voters now, and members that a new voter replaces are removed.
  void configured(const raft::Membership& membership);

  /// The rows that have changed since the last call. `keep_urls`: whether those of removed members may
  /// contain peer URLs (kRemovedUrlsVersion).
  [[nodiscard]] std::vector<Row> take_changed_rows(bool keep_urls = true);

  /// Sorted by id.
  [[nodiscard]] const std::vector<MemberInfo>& list() const { return members_; }
  [[nodiscard]] const MemberInfo* find(raft::NodeId id) const;
  [[nodiscard]] const Removed& removed() const { return removed_; }
  /// The members, and the removed ones that the configuration still contains: until it has changed, their
  /// votes may be needed.
  [[nodiscard]] std::vector<MemberInfo> peers() const;
  /// The voters and learners that the leader should change the configuration to.
  [[nodiscard]] raft::MembershipTarget target() const;

 private:
  MemberInfo* find_mutable(raft::NodeId id);
  [[nodiscard]] const MemberInfo* successor_of(raft::NodeId id) const;
  [[nodiscard]] std::optional<raft::NodeId> inherited_by(const MemberInfo& incoming) const;
  [[nodiscard]] bool url_taken(const MemberInfo& member,
                               std::optional<raft::NodeId> inherited = std::nullopt) const;
  std::expected<void, KvError> may_add(const AddMemberOp& op, bool inherits_urls) const;
  void prepare_replacement(MemberInfo& incoming);
  void drop(raft::NodeId id);

  std::vector<MemberInfo> members_;
  Removed removed_;
  std::set<raft::NodeId> changed_;
};

raft::Result<MemberTable> load_members(const Store& store);

}  // namespace kv
