// The format of commands (libkv/machine/FORMAT.md): the kind and the fields of each operation. To add an
// operation, define it in command.h and add it here.
#pragma once

#include <cstdint>

#include "libkv/machine/command.h"
#include "libkv/machine/encoding/fields.h"

namespace kv {

/// The first byte of every command. Commands with another version are rejected, so it changes only with the
/// layout.
inline constexpr std::uint8_t kCommandFormat = 1;

/// The kind of a command that contains another one.
inline constexpr std::uint8_t kInSession = 40;
inline constexpr std::uint8_t kAsUser = 41;
inline constexpr std::uint8_t kInTerm = 42;
inline constexpr std::uint8_t kCompressed = 43;

/// The position of the term in a command of kind kInTerm: after the version, the kind, the origin and the
/// sequence.
inline constexpr std::size_t kTermPosition = 18;

void fields(auto& f, Is<RangeOp> auto& op) {
  f(op.key, op.range_end, op.limit, op.revision, op.sort_order, op.sort_target);
  f.flags(op.keys_only, op.count_only);
  f(op.min_mod_revision, op.max_mod_revision, op.min_create_revision, op.max_create_revision);
}
void fields(auto& f, Is<PutOp> auto& op) {
  f.flags(op.prev_kv, op.ignore_value, op.ignore_lease);
  f(op.lease, op.key, op.value);
}
void fields(auto& f, Is<DeleteRangeOp> auto& op) {
  f.flags(op.prev_kv);
  f(op.key, op.range_end);
}
void fields(auto& f, Is<Compare> auto& compare) {
  f(compare.result, compare.target, compare.key, compare.range_end, compare.number, compare.value);
}
void fields(auto& f, Is<Op> auto& op) {
  f.alternative(op.value);
  f(op.value);
}
void fields(auto& f, Is<TxnOp> auto& op) {
  f.nested(op.compares, op.success, op.failure);
}
void fields(auto& f, Is<CompactOp> auto& op) {
  f(op.revision);
}

void fields(auto& f, Is<PublishMemberOp> auto& op) {
  f(op.member, op.name, op.client_urls);
}
void fields(auto& f, Is<AddMemberOp> auto& op) {
  auto& member = op.member;
  bool replaces = member.replaces.has_value();
  f.flags(member.learner, member.promote_when_caught_up, replaces);
  f(member.id);
  if (replaces) f(f.content(member.replaces));
  f(op.learners_max, member.name, member.peer_urls, member.client_urls);
}
void fields(auto& f, Is<RemoveMemberOp> auto& op) {
  f(op.member);
}
void fields(auto& f, Is<UpdateMemberOp> auto& op) {
  f(op.member, op.peer_urls);
}
void fields(auto& f, Is<PromoteMemberOp> auto& op) {
  f(op.member);
}

void fields(auto& f, Is<LeaseGrantOp> auto& op) {
  f(op.lease, op.ttl);
}
void fields(auto& f, Is<LeaseRevokeOp> auto& op) {
  f(op.lease);
}
void fields(auto& f, Is<LeaseExpireOp> auto& op) {
  f(op.lease, op.term);
}
void fields(auto& f, Is<LeaseRemaining> auto& remaining) {
  f(remaining.lease, remaining.seconds);
}
void fields(auto& f, Is<LeaseCheckpointOp> auto& op) {
  f(op.term, op.leases);
}

void fields(auto& f, Is<AlarmOp> auto& op) {
  f.flags(op.deactivate, op.alarm.automatic);
  f(op.alarm.member);
  f.known(op.alarm.type, AlarmType::kNoSpace, AlarmType::kCorrupt);
}
void fields(auto& f, Is<RaiseVersionOp> auto& op) {
  f(op.version, op.members);
}

void fields(auto&, Is<AuthEnableOp> auto&) {}
void fields(auto&, Is<AuthDisableOp> auto&) {}
void fields(auto& f, Is<UserAddOp> auto& op) {
  f.flags(op.no_password);
  f(op.name, op.password_hash);
}
void fields(auto& f, Is<UserDeleteOp> auto& op) {
  f(op.name);
}
void fields(auto& f, Is<UserChangePasswordOp> auto& op) {
  f(op.name, op.password_hash);
}
void fields(auto& f, Is<UserGrantRoleOp> auto& op) {
  f(op.user, op.role);
}
void fields(auto& f, Is<UserRevokeRoleOp> auto& op) {
  f(op.user, op.role);
}
void fields(auto& f, Is<RoleAddOp> auto& op) {
  f(op.name);
}
void fields(auto& f, Is<RoleDeleteOp> auto& op) {
  f(op.name);
}
void fields(auto& f, Is<RoleGrantPermissionOp> auto& op) {
  f(op.role);
  f.known(op.permission.type, PermissionType::kRead, PermissionType::kReadWrite);
  f(op.permission.key, op.permission.range_end);
}
void fields(auto& f, Is<RoleRevokePermissionOp> auto& op) {
  f(op.role, op.key, op.range_end);
}
void fields(auto& f, Is<AuthenticateOp> auto& op) {
  f(op.user, op.token_digest, op.revision);
}

}  // namespace kv
