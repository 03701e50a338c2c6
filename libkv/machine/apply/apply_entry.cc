#include "libkv/machine/apply/apply_entry.h"

#include <algorithm>

#include "libkv/lease/lease_row.h"
#include "libkv/machine/apply/authorize.h"
#include "libkv/machine/command_version.h"
#include "libkv/machine/encoding/outcome_codec.h"
#include "libkv/mvcc/read/range_reader.h"

namespace kv {
namespace {

using Applied = std::expected<OperationResult, ReadFault>;

Outcome refused_outcome(std::int64_t revision, KvError error) {
  return {.revision = revision, .result = std::unexpected(error)};
}

void store_row(Store& store, const TableRow& row) {
  store.put_row(row.first, row.second);
}

void store_rows(Store& store, const RowChanges& changes) {
  for (const std::string& key : changes.removed) store.remove_row(key);
  for (const TableRow& row : changes.put) store_row(store, row);
}

/// Stores the members that have changed, and disarms the alarms of those that were removed, because they can
/// no longer do this themselves.
void store_members(ReplicatedState& state) {
  const bool keep_urls = *state.command_version >= kRemovedUrlsVersion;
  store_rows(*state.store, {.put = state.members.change().take_changed_rows(keep_urls)});
  for (const Alarm& alarm : state.alarms->list()) {
    if (!state.members->removed().contains(alarm.member)) continue;
    apply_alarm(*state.store, state.alarms.change(), {.deactivate = true, .alarm = alarm});
  }
}

/// Updates the keys of each lease from the writes since the last call.
void update_lease_keys(Store& store, SharedLeaseTable& leases) {
  const std::vector<LeaseChange> moves = store.take_lease_changes();
  if (moves.empty()) return;
  leases.change([&moves](LeaseTable& table) {
    for (const LeaseChange& move : moves) {
      if (move.from != 0) table.detach(move.from, move.key);
      if (move.to != 0) table.attach(move.to, move.key);
    }
  });
}

/// Tells whether a result contains a value that was compacted.
struct HasCompactedValue {
  const Store& store;

  bool operator()(const KeyValue& kv) const {
    return !kv.value.empty() && store.is_compacted(kv.key, kv.mod_revision);
  }
  bool operator()(const PutResult& put) const { return put.previous && (*this)(*put.previous); }
  bool operator()(const DeleteRangeResult& deletion) const {
    return std::ranges::any_of(deletion.previous, *this);
  }
  bool operator()(const RangeResult& range) const { return std::ranges::any_of(range.kvs, *this); }
  bool operator()(const TxnResult& txn) const {
    return std::ranges::any_of(txn.responses,
                               [this](const OpResult& one) { return std::visit(*this, one.value); });
  }
  template <class Other>
  bool operator()(const Other& /*without_values*/) const {
    return false;
  }
};

/// Replaces the stored outcomes that contain a value that was compacted by the error kResultDiscarded, as
/// part of the current batch. Otherwise they would keep deleted values for as long as their sessions exist.
void discard_compacted_outcomes(ReplicatedState& state) {
  if (*state.command_version < kCompactedResultsVersion) return;
  const auto replace = [&state](std::string_view bytes) -> std::optional<std::string> {
    const std::string user = take_user(bytes);
    const auto outcome = decode_outcome(bytes);
    if (!outcome || !outcome->result || !std::visit(HasCompactedValue{*state.store}, *outcome->result))
      return std::nullopt;
    const std::string error =
        encode_outcome(refused_outcome(outcome->revision, KvError::kResultDiscarded), bytes.size());
    return user.empty() ? error : add_user(user, error);
  };
  store_rows(*state.store, {.put = state.sessions.replace_results(replace)});
}

/// Applies an operation to the keys, or to the table that it belongs to, as part of the current batch. If it
/// is refused, nothing was changed.
struct OperationApplier {
  ReplicatedState& state;
  raft::Term term;  ///< of the entry that contains the operation
  ResultReader& results;
  const Command& command;

  Applied operator()(PutOp& op) const {
    return apply_put(*state.store, state.leases.table(), std::move(op), results);
  }
  Applied operator()(DeleteRangeOp& op) const { return apply_delete_range(*state.store, op, results); }
  Applied operator()(TxnOp& op) const {
    return apply_txn(*state.store, state.leases.table(), std::move(op), results, *state.command_version);
  }
  Applied operator()(CompactOp& op) const {
    if (auto compacted = state.store->compact(op.revision); !compacted) return refuse(compacted.error());
    discard_compacted_outcomes(state);
    return CompactResult{};
  }

  // See ETCD_API.md#lease.
  Applied operator()(LeaseGrantOp& op) const {
    const LeaseInfo lease{.id = op.lease, .ttl = op.ttl};
    if (!state.leases.change([&](LeaseTable& table) { return table.add(lease); }))
      return refuse(KvError::kLeaseExists);
    store_row(*state.store, lease_row(lease));
    return LeaseGrantResult{.lease = op.lease, .ttl = op.ttl};
  }
  Applied operator()(LeaseRevokeOp& op) const { return end_lease(op.lease, /*expired=*/false); }
  Applied operator()(LeaseExpireOp& op) const {
    if (op.term != term) return refuse(KvError::kLeaseNotFound);
    return end_lease(op.lease, /*expired=*/true);
  }
  Applied operator()(LeaseCheckpointOp& op) const {
    LeaseCheckpointResult result;
    if (op.term != term) return result;
    for (const LeaseRemaining& one : op.leases) {
      const auto set = [&](LeaseTable& table) { return table.set_remaining(one.lease, one.seconds); };
      if (!state.leases.change(set)) continue;
      store_row(*state.store, lease_row(*state.leases.table().find(one.lease)));
      result.leases.push_back(one);
    }
    return result;
  }

  Applied operator()(PublishMemberOp& op) const {
    state.members.change().publish(op);
    store_members(state);
    return PublishMemberResult{};
  }
  Applied operator()(PublishKeyOp& op) const {
    state.members.change().publish_key(op.member, op.key);
    store_members(state);
    return PublishMemberResult{};
  }
  Applied operator()(AddMemberOp& op) const {
    const bool inherits_urls = *state.command_version >= kInheritedUrlsVersion;
    return members_after(state.members.change().add(op, inherits_urls));
  }
  Applied operator()(RemoveMemberOp& op) const { return members_after(state.members.change().remove(op)); }
  Applied operator()(UpdateMemberOp& op) const {
    const bool is_announcement = command.origin == op.member && !command.principal;
    return members_after(
        state.members.change().update(op, is_announcement && *state.command_version >= kSwappedUrlsVersion));
  }
  Applied operator()(PromoteMemberOp& op) const { return members_after(state.members.change().promote(op)); }

  Applied operator()(AlarmOp& op) const { return apply_alarm(*state.store, state.alarms.change(), op); }

  Applied operator()(AuthEnableOp&) const { return auth_after(auth().enable()); }
  Applied operator()(AuthDisableOp&) const {
    auth().disable();
    return auth_after({});
  }
  Applied operator()(UserAddOp& op) const {
    return auth_after(
        auth().add_user({.name = op.name, .password_hash = op.password_hash, .no_password = op.no_password}));
  }
  Applied operator()(UserDeleteOp& op) const { return auth_after(auth().delete_user(op.name), op.name); }
  Applied operator()(UserChangePasswordOp& op) const {
    return auth_after(auth().change_password(op.name, std::move(op.password_hash)), op.name);
  }
  Applied operator()(UserGrantRoleOp& op) const { return auth_after(auth().grant_role(op.user, op.role)); }
  Applied operator()(UserRevokeRoleOp& op) const { return auth_after(auth().revoke_role(op.user, op.role)); }
  Applied operator()(RoleAddOp& op) const { return auth_after(auth().add_role(op.name)); }
  Applied operator()(RoleDeleteOp& op) const { return auth_after(auth().delete_role(op.name)); }
  Applied operator()(RoleGrantPermissionOp& op) const {
    return auth_after(auth().grant_permission(op.role, op.permission));
  }
  Applied operator()(RoleRevokePermissionOp& op) const {
    return auth_after(auth().revoke_permission(op.role, op.key, op.range_end));
  }
  /// Only checks that the authentication is still valid: each member keeps the tokens in memory.
  Applied operator()(AuthenticateOp& op) const {
    if (!state.auth->enabled()) return refuse(KvError::kAuthNotEnabled);
    if (op.revision != state.auth->revision()) return refuse(KvError::kAuthOldRevision);
    const User* const user = state.auth->find_user(op.user);
    if (user == nullptr || user->no_password) return refuse(KvError::kAuthFailed);
    return AuthenticateResult{.user = op.user, .token_digest = op.token_digest, .revision = op.revision};
  }

  Applied operator()(RaiseVersionOp& op) const {
    const bool by_all = std::ranges::all_of(state.members->list(), [&op](const MemberInfo& member) {
      return std::ranges::count(op.members, member.id) != 0;
    });
    if (op.version > *state.command_version && by_all) {
      if (auto known = check_supported(op.version, state.supported_version); !known)
        return storage_error(known.error());
      state.command_version.change() = op.version;
      store_row(*state.store, command_version_row(op.version));
      discard_compacted_outcomes(state);
    }
    return RaiseVersionResult{*state.command_version};
  }

 private:
  /// Removes a lease and deletes its keys, in ascending order and in one revision.
  [[nodiscard]] Applied end_lease(std::int64_t id, bool expired) const {
    if (!state.leases.table().exists(id)) return refuse(KvError::kLeaseNotFound);
    for (const std::string& key : state.leases.table().keys_of(id)) state.store->delete_range(key, {});
    state.leases.change([id](LeaseTable& table) { table.remove(id); });
    state.store->remove_row(lease_key(id));
    return LeaseRevokeResult{.lease = id, .expired = expired};
  }

  [[nodiscard]] AuthTable& auth() const { return state.auth.change(); }
  /// The tokens of `user` become invalid.
  [[nodiscard]] Applied auth_after(AuthTable::ChangeResult changed, const std::string& user = {}) const {
    if (!changed) return refuse(changed.error());
    store_rows(*state.store, auth().take_row_changes());
    return AuthResult{.enabled = auth().enabled(), .revision = auth().revision(), .invalidated_user = user};
  }

  [[nodiscard]] Applied members_after(std::expected<MemberInfo, KvError> changed) const {
    if (!changed) return refuse(changed.error());
    store_members(state);
    return MembersResult{.members = state.members->list(), .member = std::move(*changed)};
  }
};

Applied apply_operation(ReplicatedState& state, raft::Term term, Command& command, ResultReader& results) {
  if (const auto refused = state.alarms->refusal(command.operation)) return refuse(*refused);
  return std::visit(OperationApplier{state, term, results, command}, command.operation);
}

/// Returns the error that a retry gets instead of the stored outcome, or nullopt if its user may have that.
/// `refused` is the result of authorize().
std::optional<KvError> refuse_retry(const ReplicatedState& state, const Command& command,
                                    const std::string& user, std::optional<KvError> refused) {
  if (!state.auth->enabled() || *state.command_version < kRetryPermissionsVersion) return std::nullopt;
  // The client authenticates again and repeats the write.
  if (refused == KvError::kUserEmpty || refused == KvError::kAuthOldRevision) return refused;
  const bool same_user = user.empty() || (command.principal && command.principal->user == user);
  // Not kPermissionDenied: clients conclude from it that the write was not applied.
  return refused || !same_user ? std::optional(KvError::kResultDiscarded) : std::nullopt;
}

/// The outcome of a write in a session that is not new, and so is not applied again. Fails with kCorruption
/// if the stored outcome cannot be decoded.
raft::Result<Outcome> outcome_of_retry(const ReplicatedState& state, const Command& command,
                                       const SessionTable::WriteStatus& status,
                                       std::optional<KvError> refused) {
  const std::int64_t revision = state.store->revision();
  const bool expired = std::holds_alternative<SessionTable::Expired>(status);
  Outcome outcome = refused_outcome(revision, expired ? KvError::kSessionExpired : KvError::kResultDiscarded);
  std::string user;  // who made the write; empty if this was not stored
  if (const auto* known = std::get_if<SessionTable::Completed>(&status)) {
    std::string_view bytes = known->result;
    user = take_user(bytes);
    ASSIGN_OR_RETURN(outcome, decode_outcome(bytes));
  }
  if (const auto error = refuse_retry(state, command, user, refused))
    return refused_outcome(revision, *error);
  return outcome;
}

/// Stores the outcome of a write in a session for later attempts, as part of the current batch.
void store_outcome(ReplicatedState& state, const Command& command, raft::Index entry,
                   const Outcome& outcome) {
  std::string result = encode_outcome(outcome, state.sessions.limits().result_bytes_max);
  // The user is not stored while a program could read the state that does not know this format.
  const bool has_user = command.principal && !command.principal->user.empty();
  if (has_user && *state.command_version >= kRetryPermissionsVersion)
    result = add_user(command.principal->user, result);
  store_rows(*state.store, state.sessions.add_result(*command.session, entry.value(), std::move(result)));
}

}  // namespace

raft::Result<AppliedCommand> apply_command(ReplicatedState& state, const raft::Entry& entry,
                                           const IsAwaited& is_awaited, std::vector<UnreadRange>& unread) {
  Store& store = *state.store;
  AppliedCommand applied{.index = entry.index, .origin = {}, .sequence = 0, .outcome = {}, .is_retry = false};
  auto command = decode_command(entry.bytes());
  if (!command) {
    // A newer version wrote this command. All members of this version skip it, and the member that proposed
    // it reports an error.
    if (const auto header = peek_header(entry.bytes())) {
      applied.origin = header->origin;
      applied.sequence = header->sequence;
    }
    applied.outcome = refused_outcome(store.revision(), KvError::kUnknownCommand);
    return applied;
  }
  applied.origin = command->origin;
  applied.sequence = command->sequence;
  if (command->term && *command->term != entry.term) {
    applied.outcome = refused_outcome(store.revision(), KvError::kOtherTerm);
    return applied;
  }
  const auto refused = authorize(*state.auth, state.leases.table(), command->principal, command->operation);
  if (command->session) {
    const auto status = state.sessions.status_of(*command->session, entry.index.value());
    if (!std::holds_alternative<SessionTable::New>(status)) {
      ASSIGN_OR_RETURN(applied.outcome, outcome_of_retry(state, *command, status, refused));
      applied.is_retry = true;
      return applied;
    }
  }
  if (refused) {
    // Not stored in the session: the client authenticates again and then repeats the write with the same
    // sequence number.
    applied.outcome = refused_outcome(store.revision(), *refused);
    return applied;
  }
  const std::size_t stored_bytes_max = state.sessions.limits().result_bytes_max;
  ResultReader results(store, *command, is_awaited,
                       command->session ? std::optional(stored_bytes_max) : std::nullopt);
  store.begin_request();
  Applied result = apply_operation(state, entry.term, *command, results);
  store.end_request();
  unread = results.take_unread();
  update_lease_keys(store, state.leases);
  if (!result && result.error().storage_error) return raft::fail(std::move(*result.error().storage_error));
  applied.outcome.revision = store.revision();
  if (result) {
    applied.outcome.result = std::move(*result);
  } else {
    applied.outcome.result = std::unexpected(*result.error().refused);
  }
  if (command->session) {
    const Outcome too_large = refused_outcome(store.revision(), KvError::kResultTooLarge);
    const Outcome& stored = results.is_too_large_to_store() ? too_large : applied.outcome;
    store_outcome(state, *command, entry.index, stored);
  }
  return applied;
}

raft::Result<void> apply_configuration(ReplicatedState& state, const raft::Entry& entry) {
  ASSIGN_OR_RETURN(raft::Membership members, raft::decode_membership(entry.bytes()));
  raft::Configuration& configuration = state.configuration.change();
  if (configuration.index.value() > 0) state.store->remove_row(configuration_key(configuration.index));
  configuration = {.index = entry.index, .members = std::move(members)};
  store_row(*state.store, configuration_row(configuration));
  state.members.change().configured(configuration.members);
  store_members(state);
  return {};
}

}  // namespace kv
