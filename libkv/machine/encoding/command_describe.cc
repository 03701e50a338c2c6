#include <algorithm>

#include "libkv/machine/command_table.h"
#include "libkv/machine/encoding/fields.h"
#include "libraft/base/escape.h"
#include "libraft/base/units.h"

namespace kv {
namespace {

constexpr std::size_t kKeyBytesShownMax = 128;
constexpr std::size_t kStepsShownMax = 8;

void append_field(std::string& out, const std::string& label, std::string_view bytes) {
  out += ' ' + label + "=\"" + raft::escape_ascii(bytes, kKeyBytesShownMax) + '"';
}

void append_number(std::string& out, const std::string& label, std::integral auto value) {
  out += ' ' + label + '=' + std::to_string(value);
}

void append_member(std::string& out, const std::string& label, raft::NodeId member) {
  out += ' ' + label + '=' + raft::format_hex(member.value());
}

/// As etcdctl and kvctl print and read it.
void append_lease(std::string& out, std::int64_t lease) {
  out += " lease=" + raft::format_hex(static_cast<std::uint64_t>(lease), 16);
}

void append_keys(std::string& out, std::string_view key, std::string_view range_end) {
  append_field(out, "key", key);
  if (!range_end.empty()) append_field(out, "range_end", range_end);
}

/// Appends what follows the name of a command.
struct Describer {
  std::string& out;

  void operator()(const RangeOp& op) const {
    out += "range";
    append_keys(out, op.key, op.range_end);
    if (op.revision > 0) append_number(out, "revision", op.revision);
  }

  void operator()(const PutOp& op) const {
    append_field(out, "key", op.key);
    append_number(out, "value_bytes", op.value.size());
    if (op.lease != 0) append_lease(out, op.lease);
  }

  void operator()(const DeleteRangeOp& op) const { append_keys(out, op.key, op.range_end); }

  void operator()(const TxnOp& op) const {
    append_number(out, "compares", op.compares.size());
    for (std::size_t i = 0; i < std::min(op.compares.size(), kStepsShownMax); ++i) {
      append_field(out, "if", op.compares[i].key);
    }
    branch("then", op.success);
    branch("else", op.failure);
  }

  void operator()(const CompactOp& op) const { append_number(out, "revision", op.revision); }

  void operator()(const PublishMemberOp& op) const {
    append_member(out, "member", op.member);
    append_field(out, "name", op.name);
  }

  void operator()(const PublishKeyOp& op) const { append_member(out, "member", op.member); }

  void operator()(const AddMemberOp& op) const {
    append_member(out, "member", op.member.id);
    urls(op.member.peer_urls);
    if (op.member.learner) out += " learner";
    if (op.member.promote_when_caught_up) out += " promote_when_caught_up";
    if (op.member.replaces) append_member(out, "replaces", *op.member.replaces);
  }

  void operator()(const RemoveMemberOp& op) const { append_member(out, "member", op.member); }

  void operator()(const UpdateMemberOp& op) const {
    append_member(out, "member", op.member);
    urls(op.peer_urls);
  }

  void operator()(const PromoteMemberOp& op) const { append_member(out, "member", op.member); }

  void operator()(const LeaseGrantOp& op) const {
    append_lease(out, op.lease);
    append_number(out, "ttl", op.ttl);
  }

  void operator()(const LeaseRevokeOp& op) const { append_lease(out, op.lease); }

  void operator()(const LeaseExpireOp& op) const {
    append_lease(out, op.lease);
    append_number(out, "term", op.term.value());
  }

  void operator()(const LeaseCheckpointOp& op) const {
    append_number(out, "term", op.term.value());
    append_number(out, "leases", op.leases.size());
  }

  void operator()(const AlarmOp& op) const {
    append_member(out, "member", op.alarm.member);
    out += op.alarm.type == AlarmType::kNoSpace ? " type=NOSPACE" : " type=CORRUPT";
    if (op.alarm.automatic) out += " automatic";
  }
  void operator()(const RaiseVersionOp& op) const {
    append_number(out, "version", op.version);
    append_number(out, "members", op.members.size());
  }

  void operator()(const Is<AuthEnableOp, AuthDisableOp> auto&) const {}
  void operator()(const UserAddOp& op) const {
    append_field(out, "user", op.name);
    if (op.no_password) out += " no_password";
  }
  void operator()(const UserDeleteOp& op) const { append_field(out, "user", op.name); }
  void operator()(const UserChangePasswordOp& op) const { append_field(out, "user", op.name); }
  void operator()(const Is<UserGrantRoleOp, UserRevokeRoleOp> auto& op) const {
    append_field(out, "user", op.user);
    append_field(out, "role", op.role);
  }
  void operator()(const Is<RoleAddOp, RoleDeleteOp> auto& op) const { append_field(out, "role", op.name); }
  void operator()(const RoleGrantPermissionOp& op) const {
    append_field(out, "role", op.role);
    out += ' ';
    out += kv::describe(op.permission.type);
    append_keys(out, op.permission.key, op.permission.range_end);
  }
  void operator()(const RoleRevokePermissionOp& op) const {
    append_field(out, "role", op.role);
    append_keys(out, op.key, op.range_end);
  }
  void operator()(const AuthenticateOp& op) const {
    append_field(out, "user", op.user);
    append_number(out, "revision", static_cast<std::int64_t>(op.revision));
  }

 private:
  void urls(const std::vector<std::string>& items) const {
    for (std::size_t i = 0; i < std::min(items.size(), kStepsShownMax); ++i) {
      append_field(out, "peer_url", items[i]);
    }
  }

  void branch(const std::string& label, const std::vector<Op>& ops) const {
    if (ops.empty()) return;
    out += ' ' + label + "=[";
    const std::size_t shown = std::min(ops.size(), kStepsShownMax);
    for (std::size_t i = 0; i < shown; ++i) {
      if (i != 0) out += "; ";
      // The operations of a nested Txn are not shown, to keep the line short.
      if (std::holds_alternative<PutOp>(ops[i].value)) out += kInfoOf<PutOp>.name;
      if (std::holds_alternative<DeleteRangeOp>(ops[i].value)) out += kInfoOf<DeleteRangeOp>.name;
      if (std::holds_alternative<TxnOp>(ops[i].value)) {
        out += kInfoOf<TxnOp>.name;
      } else {
        std::visit(*this, ops[i].value);
      }
    }
    if (shown < ops.size()) out += "; ... " + std::to_string(ops.size() - shown) + " more";
    out += ']';
  }
};

}  // namespace

std::string describe(const Operation& operation) {
  const auto* const alarm = std::get_if<AlarmOp>(&operation);
  std::string out(alarm != nullptr && alarm->deactivate ? "disarm" : info_of(operation).name);
  std::visit(Describer{out}, operation);
  return out;
}

}  // namespace kv
