#include "libraft/core/reverts.h"

#include <algorithm>
#include <optional>
#include <span>

namespace raft {
namespace {

/// A voter that is being removed counts until its removal is committed.
bool is_recorded_voter(const SharedState& shared, NodeId id) {
  return shared.membership().is_voter(id) || shared.configurations.at(shared.commit).members.is_voter(id);
}

/// An entry of a term that this member has not entered is left out. Otherwise one wrong message could name an
/// entry that no log ever reaches, and its voter would count as a copy for good.
void raise_stored_entry(SharedState& shared, StoredEntry stored) {
  if (stored.entry.term > shared.term() || !is_recorded_voter(shared, stored.voter)) return;
  std::vector<StoredEntry>& known = shared.stored.voters;
  const auto found = std::ranges::find(known, stored.voter, &StoredEntry::voter);
  if (found != known.end() && is_log_up_to_date(found->entry, stored.entry)) return;
  (found != known.end() ? *found : known.emplace_back()) = stored;
  shared.has_unwritten_progress = true;
}

/// A copy waits for all voters that a candidate names. A member without a state knows no configuration.
void forget_removed_voters(SharedState& shared) {
  if (shared.membership().voters.empty()) return;
  const auto is_removed = [&](const StoredEntry& one) { return !is_recorded_voter(shared, one.voter); };
  if (std::erase_if(shared.stored.voters, is_removed) > 0) shared.has_unwritten_progress = true;
}

std::span<const StoredEntry> stored_entries_in(const Message& message) {
  return std::visit(
      [](const auto& one) -> std::span<const StoredEntry> {
        if constexpr (requires { one.stored; }) return one.stored;
        return {};
      },
      message);
}

/// No entry is committed without a sole voter, so its log has all of them, including every configuration that
/// adds a voter. It is therefore outdated if the cluster has committed more, or if another voter has stored
/// an entry after this member's configuration. The second proof still works when this member has led
/// meanwhile, and has a longer log and a later term than the others. Delayed messages from the time before a
/// cluster was reduced to this member prove neither. Returns an index that the cluster has committed.
std::optional<Index> find_later_history(const SharedState& shared, const Message& message, bool leads) {
  const auto* const append = std::get_if<AppendEntries>(&message);
  const Index configured = shared.configurations.newest().index;
  Index committed = append != nullptr ? append->commit : Index();
  bool is_outdated = committed > shared.log.last().index;
  is_outdated = is_outdated || (append != nullptr && leads && append->term == shared.term());
  for (const StoredEntry& one : stored_entries_in(message)) {
    is_outdated = is_outdated || (one.voter != shared.self && one.entry.index > configured);
    committed = std::max(committed, one.entry.index);
  }
  return is_outdated ? std::optional(committed) : std::nullopt;
}

/// The entries that an outdated sole voter has committed by itself may have the same indexes and terms as
/// those of the cluster, so log matching would not replace them. It must stop instead of following.
void on_later_history(SharedState& shared, NodeId from, Term term, Index committed, bool leads) {
  const EntryId last = shared.log.last();
  if (leads || last.term >= term) {
    shared.out.lost_history = {.leader = from, .first = {}, .last = shared.commit, .was_sole_voter = true};
  } else {
    shared.mark_as_reverted(std::max(committed, last.index.next()));
  }
}

}  // namespace

/// Only the voters of the committed configuration count, which find_later_history() relies on. A sole voter
/// records nothing, because no other member could elect a leader with it.
void record_stored_entries(const Leader& leader, SharedState& shared) {
  const Membership& members = shared.configurations.at(shared.commit).members;
  forget_removed_voters(shared);
  if (members.voters.size() == 1 && !members.joint()) return;
  const auto record = [&](NodeId id, Index durable) {
    const Index index = std::min(durable, shared.commit);
    const auto term = shared.log.term_at(index);
    if (members.is_voter(id) && term && index != Index()) raise_stored_entry(shared, {id, {index, *term}});
  };
  record(shared.self, shared.durable);
  for (const auto& [id, progress] : leader.peers) record(id, progress.match());
}

RoleChange check_for_revert(const Role& role, SharedState& shared, NodeId from, const Message& message) {
  const bool leads = std::holds_alternative<Leader>(role);
  if (shared.is_sole_voter() && !std::holds_alternative<VoteReply>(message)) {
    if (const auto committed = find_later_history(shared, message, leads)) {
      on_later_history(shared, from, term_of(message), *committed, leads);
      return std::nullopt;
    }
  }
  const auto stored = stored_entries_in(message);
  if (!stored.empty()) forget_removed_voters(shared);
  bool is_reverted = false;
  for (const StoredEntry& one : stored) {
    raise_stored_entry(shared, one);
    if (one.voter != shared.self || is_log_up_to_date(shared.log.last(), one.entry)) continue;
    shared.mark_as_reverted(one.entry.index);
    is_reverted = true;
  }
  // A virtual machine can be reverted with its memory, and so with its role.
  if (is_reverted && leads) return make_follower(shared, std::nullopt);
  return std::nullopt;
}

bool lacks_stored_entry(const SharedState& shared) {
  const auto own = std::ranges::find(shared.stored.voters, shared.self, &StoredEntry::voter);
  return own != shared.stored.voters.end() && !is_log_up_to_date(shared.log.last(), own->entry);
}

/// If the cluster was really reduced to that voter, neither reason lasts: the other leader has no quorum, and
/// a sole voter commits its whole log without help.
bool is_from_outdated_sole_voter(const SharedState& shared, const AppendEntries& append,
                                 bool has_other_leader) {
  return append.is_sole_voter && shared.membership().voters.size() > 1 &&
         (has_other_leader || append.commit < shared.commit);
}

}  // namespace raft
