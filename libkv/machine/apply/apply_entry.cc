#include "libkv/machine/apply/apply_entry.h"

#include <algorithm>

#include "libkv/machine/apply/apply_kv.h"
#include "libkv/machine/apply/authorize.h"
#include "libkv/machine/command_version.h"
#include "libkv/mvcc/read/read_fault.h"

namespace kv {
namespace {

using Applied = std::expected<OperationResult, ReadFault>;

/// Stores the members that have changed, and disarms the alarms of those that were removed, because they can
/// no longer do this themselves.
void store_members(ReplicatedState& state) {
  const bool keep_urls = *state.command_version >= kRemovedUrlsVersion;
  for (const auto& [key, value] : state.members.change().take_changed_rows(keep_urls))
    state.store->put_row(key, value);
  for (const Alarm& alarm : state.alarms->list()) {
    if (!state.members->removed().contains(alarm.member)) continue;
    apply_alarm(*state.store, state.alarms.change(), {.deactivate = true, .alarm = alarm});
  }
}

/// Applies an operation to the keys, or to the table that it belongs to.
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
    discard_compacted_values();
    return CompactResult{};
  }

  Applied operator()(LeaseGrantOp& op) const { return apply_grant(*state.store, state.leases, op); }
  Applied operator()(LeaseRevokeOp& op) const { return apply_revoke(*state.store, state.leases, op); }
  Applied operator()(LeaseExpireOp& op) const { return apply_expire(*state.store, state.leases, op, term); }
  Applied operator()(LeaseCheckpointOp& op) const {
    return apply_checkpoint(*state.store, state.leases, op, term);
  }

  Applied operator()(PublishMemberOp& op) const {
    state.members.change().publish(op);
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

  Applied operator()(AuthenticateOp& op) const { return apply_authenticate(*state.auth, op); }
  template <class AuthOp>
    requires std::is_constructible_v<AuthOperation, AuthOp&&>
  Applied operator()(AuthOp& op) const {
    return apply_auth(*state.store, state.auth.change(), std::move(op));
  }

  Applied operator()(RaiseVersionOp& op) const {
    const bool by_all = std::ranges::all_of(state.members->list(), [&op](const MemberInfo& member) {
      return std::ranges::count(op.members, member.id) != 0;
    });
    if (op.version > *state.command_version && by_all) {
      if (auto known = check_supported(op.version, state.supported_version); !known)
        return storage_error(known.error());
      state.command_version.change() = op.version;
      const auto [key, value] = command_version_row(op.version);
      state.store->put_row(key, value);
      discard_compacted_values();
    }
    return RaiseVersionResult{*state.command_version};
  }

 private:
  void discard_compacted_values() const {
    if (*state.command_version >= kCompactedResultsVersion)
      discard_compacted_outcomes(*state.store, state.sessions);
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

/// The user is not stored while a program could read the state that does not know this format.
std::string user_to_store(const ReplicatedState& state, const Command& command) {
  const bool stores = command.principal && *state.command_version >= kRetryPermissionsVersion;
  return stores ? command.principal->user : std::string();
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
    applied.outcome = {.revision = store.revision(), .result = std::unexpected(KvError::kUnknownCommand)};
    return applied;
  }
  applied.origin = command->origin;
  applied.sequence = command->sequence;
  if (command->term && *command->term != entry.term) {
    applied.outcome = {.revision = store.revision(), .result = std::unexpected(KvError::kOtherTerm)};
    return applied;
  }
  const auto refused = authorize(*state.auth, state.leases.table(), command->principal, command->operation);
  if (command->session) {
    ASSIGN_OR_RETURN(auto known, find_outcome(store, state.sessions, *command->session, entry.index));
    if (known) {
      applied.outcome = std::move(known->outcome);
      if (const auto error = refuse_retry(state, *command, known->user, refused))
        applied.outcome = {.revision = store.revision(), .result = std::unexpected(*error)};
      applied.is_retry = true;
      return applied;
    }
  }
  if (refused) {
    // Not stored in the session: the client authenticates again and then repeats the write with the same
    // sequence number.
    applied.outcome = {.revision = store.revision(), .result = std::unexpected(*refused)};
    return applied;
  }
  const std::size_t stored_bytes_max = state.sessions.limits().result_bytes_max;
  ResultReader results(store, *command, is_awaited,
                       command->session ? std::optional(stored_bytes_max) : std::nullopt);
  Applied result = apply_operation(state, entry.term, *command, results);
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
    const std::string user = user_to_store(state, *command);
    const Outcome too_large{.revision = store.revision(),
                            .result = std::unexpected(KvError::kResultTooLarge)};
    const Outcome& stored = results.is_too_large_to_store() ? too_large : applied.outcome;
    store_outcome(store, state.sessions, *command->session, entry.index, stored, user);
  }
  return applied;
}

raft::Result<void> apply_configuration(ReplicatedState& state, const raft::Entry& entry) {
  ASSIGN_OR_RETURN(raft::Membership members, raft::decode_membership(entry.bytes()));
  raft::Configuration& configuration = state.configuration.change();
  if (configuration.index.value() > 0) state.store->remove_row(configuration_key(configuration.index));
  configuration = {.index = entry.index, .members = std::move(members)};
  const auto [key, value] = configuration_row(configuration);
  state.store->put_row(key, value);
  state.members.change().configured(configuration.members);
  store_members(state);
  return {};
}

}  // namespace kv
