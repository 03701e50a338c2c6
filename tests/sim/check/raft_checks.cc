#include "tests/sim/check/raft_checks.h"

#include <algorithm>

#include "libraft/core/describe.h"
#include "tests/support/invariants.h"

namespace sim {
namespace {

using raft::EntryId;
using raft::Index;
using raft::NodeId;
using raft::Term;

std::string text(EntryId id) {
  return std::to_string(id.index.value()) + "@" + std::to_string(id.term.value());
}

/// Does not use libraft/core/quorum.h, because that is under test.
template <class Holds>
bool majority(const std::vector<NodeId>& ids, Holds holds) {
  return ids.empty() || 2 * static_cast<std::size_t>(std::ranges::count_if(ids, holds)) > ids.size();
}

}  // namespace

RaftChecks::RaftChecks(Verdict& verdict, Coverage& coverage)
    : verdict_(verdict), coverage_(coverage), committed_{Committed{}, Committed{Term(1), Term(0)}} {}

void RaftChecks::fail(NodeId node, const std::string& what) {
  verdict_.fail("member " + raft::describe(node) + ": " + what);
}

void RaftChecks::replace_disk(NodeId node) {
  disks_.erase(node);
  replaced_disks_.insert(node);
}

void RaftChecks::break_promise(NodeId node, const std::string& what) {
  if (has_forgotten_promises()) verdict_.fork();
  fail(node, what);
}

void RaftChecks::forget_promises(NodeId node) {
  Term& term = forgotten_terms_[node];
  term = std::max(term, disks_[node].image.hard_state().term);
  replace_disk(node);
  const EntryId newest{highest_committed(), committed_.back().term};
  if (std::ranges::none_of(disks_, [&](const auto& other) { return other.second.image.covers(newest); }))
    verdict_.fork();
}

void RaftChecks::continue_from(const Branch& branch) {
  committed_.resize(2);
  for (const LoggedEntry* logged : branch)
    committed_.push_back({logged->entry.term, branch.back()->entry.term});
  forgotten_terms_.clear();
  oldest_copy_.reset();
  leaders_.clear();
  votes_.clear();
  committed_at_request_.clear();
  configurations_.clear();
}

void RaftChecks::record_recovery(NodeId node, Term term) {
  committed_.push_back({term, term});
  disks_.erase(node);
}

void RaftChecks::check_term(NodeId from, Term term) {
  const auto forgotten = forgotten_terms_.find(from);
  if (forgotten != forgotten_terms_.end() && term < forgotten->second) verdict_.fork();
}

raft::Configuration RaftChecks::committed_configuration() const {
  if (configurations_.empty()) return {};
  return {configurations_.rbegin()->first, configurations_.rbegin()->second};
}

void RaftChecks::check_loss(NodeId leader, const std::string& peer) {
  coverage_.hit(CoverageEvent::kLossFound);
  if (std::ranges::none_of(replaced_disks_, [&](NodeId id) { return raft::describe(id) == peer; }))
    fail(leader, "reports that the disk of member " + peer + " has lost entries");
}

bool RaftChecks::is_replicated(NodeId node, const std::vector<NodeId>& voters) const {
  const LogImage& own = disks_.at(node).image;
  const EntryId last{own.last(), *own.term_at(own.last())};
  return majority(voters, [&](NodeId id) {
    const auto disk = disks_.find(id);
    return id != node && disk != disks_.end() && disk->second.image.covers(last);
  });
}

void RaftChecks::check_opened_log(NodeId node, const raft::LogState& found) {
  const LogImage now(found);
  if (found.commit > highest_committed())
    fail(node, "opens a log with the commit index " + std::to_string(found.commit.value()) +
                   ", but only entries up to " + std::to_string(highest_committed().value()) +
                   " are committed");
  const auto known = disks_.find(node);
  if (known != disks_.end()) {
    const Disk& disk = known->second;
    const bool expected = now == disk.image || std::ranges::find(disk.possible_after_crash, now) !=
                                                   disk.possible_after_crash.end();
    if (!expected) {
      fail(node, "the log opened is not what was written.\n  opened:  " + now.text() +
                     "\n  written: " + disk.image.text());
    }
  }
  disks_[node] = Disk{.image = now, .possible_after_crash = {}, .after_write = {}};
}

void RaftChecks::check_stored(NodeId node, Index stored) {
  const Index logged = disks_[node].image.last();
  if (stored > logged)
    fail(node, "has written entry " + std::to_string(stored.value()) +
                   " to its state, but its log on disk ends at " + std::to_string(logged.value()));
}

void RaftChecks::begin_append(NodeId node, const raft::LogBatch& batch) {
  Disk& disk = disks_[node];
  if (!batch.entries.empty() && batch.entries.front().index <= disk.image.last())
    coverage_.hit(CoverageEvent::kLogTruncated);
  disk.after_write = disk.image;
  disk.after_write.append(batch);
  disk.possible_after_crash = {disk.after_write};
}

void RaftChecks::begin_truncation(NodeId node, EntryId base) {
  Disk& disk = disks_[node];
  disk.after_write = disk.image;
  disk.after_write.truncate_prefix(base);
  disk.possible_after_crash = {disk.after_write};
}

void RaftChecks::complete_write(NodeId node) {
  Disk& disk = disks_[node];
  disk.image = std::move(disk.after_write);
  disk.possible_after_crash.clear();
}

void RaftChecks::check_step(NodeId node, const CoreState& before, const raft::Core& core) {
  const raft::CoreStatus after = core.status();
  for (const auto& broken : {raft::broken_invariant(core), raft::broken_transition(before.status, after)}) {
    if (broken) verdict_.fail_in_any_case("member " + raft::describe(node) + ": " + *broken);
  }
  if (before.membership != core.membership() || before.status.role != after.role)
    voters_.insert(core.membership().voters.begin(), core.membership().voters.end());
  check_confirmations(node, before, core);
  if (after.is_reverted && !before.status.is_reverted) {
    coverage_.hit(CoverageEvent::kRevertNoticed);
    if (!replaced_disks_.contains(node)) fail(node, "takes its log for a reverted one");
  }
  if (verdict_.is_forked()) return;
  if (core.membership().joint() && !before.membership.joint())
    coverage_.hit(CoverageEvent::kJointConfiguration);
  if (after.role == raft::RoleName::kLeader) check_leader(node, before.status, core);
  check_membership(node, before, core);
  if (after.commit > before.status.commit) {
    check_commit(node, before, core);
    check_configuration(node, core);
  }
}

/// Returns the newest entry that leaders of earlier terms committed.
EntryId RaftChecks::newest_committed_before(Term term) const {
  Index newest = highest_committed();
  while (committed_[newest.value()].leader >= term) newest = newest.previous();
  return {newest, committed_[newest.value()].term};
}

/// Checks Election Safety and Leader Completeness.
void RaftChecks::check_leader(NodeId node, const raft::CoreStatus& before, const raft::Core& core) {
  const Term term = core.status().term;
  if (before.role == raft::RoleName::kLeader && before.term == term) return;
  const auto [leader, fresh] = leaders_.emplace(term, node);
  if (!fresh && (leader->second != node || forgotten_terms_.contains(node))) {
    break_promise(node, "leads term " + std::to_string(term.value()) + ", as does member " +
                            raft::describe(leader->second));
  }
  if (fresh) coverage_.hit(CoverageEvent::kLeaderChange);
  // Entries of later terms do not matter: if the member was paused during its election, there may already be
  // a newer leader.
  const EntryId needed = newest_committed_before(term);
  if (needed.index >= core.log().base().index &&
      core.log().term_at(needed.index) != std::optional<Term>(needed.term)) {
    break_promise(node, "was elected without the committed entry " + text(needed));
  }
}

/// Checks that the membership in use is the one in the log, that a leader changes it only after a commit in
/// its own term and with a state that includes all commands of earlier leaders, and that a leader steps down
/// once its removal is committed (Raft section 6, thesis 4.2.2).
void RaftChecks::check_membership(NodeId node, const CoreState& before, const raft::Core& core) {
  const raft::CoreStatus after = core.status();
  const raft::Configuration& newest = core.shared().configurations.newest();
  if (newest.index > after.last.index) fail(node, "uses a membership that is not in its log");
  if (after.role != raft::RoleName::kLeader) return;
  if (newest.index <= after.commit && !newest.members.is_voter(node))
    fail(node, "still leads, although its removal is committed");
  const bool changed =
      before.status.role == raft::RoleName::kLeader && newest.index > before.status.last.index;
  if (changed && core.log().term_at(after.commit) != std::optional<Term>(after.term))
    fail(node, "changes the membership before it has committed anything in its term");
  if (changed && !before.membership.joint() && before.applied < newest_committed_before(after.term).index)
    fail(node, "changes the membership with a state that lacks entries of earlier leaders");
}

/// Checks that all members agree on the committed memberships, including those that were received in a
/// snapshot (Raft section 7).
void RaftChecks::check_configuration(NodeId node, const raft::Core& core) {
  if (core.shared().lacks_state) return;  // it uses none
  const Index commit = core.status().commit;
  const raft::Configuration& counts = core.shared().configurations.at(commit);
  const auto after = configurations_.upper_bound(commit);
  if (after != configurations_.begin()) {
    const auto& [index, members] = *std::prev(after);
    if (counts.index < index || (counts.index == index && counts.members != members)) {
      fail(node, "uses the membership of entry " + std::to_string(counts.index.value()) +
                     ", but the committed one is that of entry " + std::to_string(index.value()));
    }
  }
  configurations_.emplace(counts.index, counts.members);
}

void RaftChecks::check_commit(NodeId node, const CoreState& before, const raft::Core& core) {
  const raft::CoreStatus after = core.status();
  const Index first = std::max(before.status.commit.next(), core.log().base().index);
  for (Index index = first; index <= after.commit; index = index.next()) {
    const auto term = core.log().term_at(index);
    if (!term) continue;  // received in a snapshot
    if (index > highest_committed()) {
      check_new_commit(node, before, core, {index, *term});
    } else if (committed_[index.value()].term != *term) {
      const std::string what = "commits " + text({index, *term}) + ", but the committed entry is " +
                               text({index, committed_[index.value()].term});
      // A deposed leader may count an acknowledgement that was under way when its sender forgot the entry.
      const bool is_deposed = before.status.term < committed_[index.value()].leader;
      is_deposed && *term <= before.status.term ? break_promise(node, what) : fail(node, what);
    }
  }
}

/// The entry is committed for the first time. This must be done through an entry of the current term, and a
/// quorum must have the entry on disk.
void RaftChecks::check_new_commit(NodeId node, const CoreState& before, const raft::Core& core,
                                  EntryId entry) {
  if (entry.index > highest_committed().next()) {
    fail(node, "commits " + text(entry) + ", although earlier entries are missing");
    return;
  }
  const raft::CoreStatus after = core.status();
  const bool led = before.status.role == raft::RoleName::kLeader || after.role == raft::RoleName::kLeader;
  if (core.log().term_at(after.commit) != std::optional<Term>(after.term))
    fail(node, "commits up to " + std::to_string(after.commit.value()) + ", an entry of an earlier term");
  bool is_durable = false;
  if (led) {
    is_durable = durable_on_quorum(before.membership, entry) || durable_on_quorum(core.membership(), entry);
  } else {
    // A follower may have appended a later configuration since the leader's announcement.
    coverage_.hit(CoverageEvent::kCommittedByFollower);
    const raft::SharedState& shared = core.shared();
    is_durable = durable_on_quorum(shared.lacks_state ? committed_configuration().members
                                                      : shared.configurations.at(after.commit).members,
                                   entry);
  }
  if (!is_durable) break_promise(node, "commits " + text(entry) + ", which is not on the disks of a quorum");
  committed_.push_back({entry.term, std::max(before.status.term, after.term)});
}

bool RaftChecks::durable_on_quorum(const raft::Membership& membership, EntryId entry) {
  const auto holds = [&](NodeId id) {
    const auto disk = disks_.find(id);
    return disk != disks_.end() && disk->second.image.covers(entry);
  };
  return majority(membership.voters, holds) && majority(membership.outgoing, holds);
}

void RaftChecks::check_vote(NodeId from, NodeId to, Term term) {
  check_term(from, term);
  const auto [vote, fresh] = votes_.emplace(std::pair(from, term), to);
  if (!fresh && vote->second != to) {
    break_promise(from, "votes for " + raft::describe(to) + " in term " + std::to_string(term.value()) +
                            ", in which it voted for " + raft::describe(vote->second));
  }
  const raft::HardState& durable = disks_[from].image.hard_state();
  const bool kept = durable.term > term || (durable.term == term && durable.voted_for == to);
  if (!kept) fail(from, "its vote in term " + std::to_string(term.value()) + " is sent before it is on disk");
}

void RaftChecks::check_read_index(NodeId from, NodeId to, const raft::ReadIndexReply& reply) {
  const std::string index = std::to_string(reply.index.value());
  if (reply.id == raft::kDurableAnnouncement) {
    const LogImage& image = disks_[from].image;
    if (image.hard_state().term == reply.term && image.last() < reply.index)
      fail(from, "announces entry " + index + " before it is on disk");
    return;
  }
  reads_of_step_[from].answered.emplace_back(to, reply.id);
  const auto needed = committed_at_request_.find({to, reply.id});
  if (needed != committed_at_request_.end() && reply.index < needed->second && !verdict_.is_forked()) {
    break_promise(from, "answers a read with the index " + index + ", but " +
                            std::to_string(needed->second.value()) + " was committed when it began");
  }
}

void RaftChecks::record_arrival(NodeId from, NodeId to, const raft::Message& message) {
  if (std::holds_alternative<raft::AppendReply>(message)) reads_of_step_[to].has_responses = true;
  if (const auto* read = std::get_if<raft::ReadIndexRequest>(&message))
    reads_of_step_[to].asked[{from, read->id}] = read->term;
}

/// Without a lease or a response to a read round, only the question itself can confirm the leader.
void RaftChecks::check_confirmations(NodeId node, const CoreState& before, const raft::Core& core) {
  const ReadsOfStep reads = std::exchange(reads_of_step_[node], {});
  if (reads.has_responses || core.shared().options.lease_reads) return;
  for (const ReadName& read : reads.answered) {
    const auto asked = reads.asked.find(read);
    if (asked == reads.asked.end()) continue;
    const bool is_of_term = asked->second == before.status.term;
    const auto confirms = [&](NodeId id) { return id == node || (id == read.first && is_of_term); };
    const auto is_quorum = [&](const raft::Membership& members) {
      return majority(members.voters, confirms) && majority(members.outgoing, confirms);
    };
    if (!is_quorum(before.membership) && !is_quorum(core.membership()))
      fail(node, "answers a read of member " + raft::describe(read.first) + " without a quorum in its term");
    coverage_.hit(CoverageEvent::kReadConfirmedByQuestion);
  }
}

void RaftChecks::check_message(NodeId from, NodeId to, const raft::Message& message) {
  const LogImage& image = disks_[from].image;
  if (const auto* vote = std::get_if<raft::VoteReply>(&message)) {
    if (vote->granted && !vote->pre_vote) check_vote(from, to, vote->term);
    return;
  }
  if (const auto* request = std::get_if<raft::RequestVote>(&message)) {
    if (!request->pre_vote) check_vote(from, from, request->term);
    return;
  }
  if (const auto* read = std::get_if<raft::ReadIndexRequest>(&message)) {
    committed_at_request_[{from, read->id}] = highest_committed();
    return;
  }
  if (const auto* read = std::get_if<raft::ReadIndexReply>(&message))
    return check_read_index(from, to, *read);
  const auto* reply = std::get_if<raft::AppendReply>(&message);
  if (reply == nullptr) return;
  check_term(from, reply->term);
  if (image.hard_state().term < reply->term) {
    fail(from,
         "sends a message in term " + std::to_string(reply->term.value()) + " before the term is on disk");
  } else if (reply->success && image.hard_state().term == reply->term && image.last() < reply->match) {
    fail(from, "acknowledges entry " + std::to_string(reply->match.value()) +
                   ", but its log on disk ends at " + std::to_string(image.last().value()));
  }
}

}  // namespace sim
