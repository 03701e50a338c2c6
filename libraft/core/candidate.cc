// Elections: how a candidate asks for votes, and how members in any role answer it.
#include <algorithm>
#include <utility>

#include "libraft/core/handlers.h"
#include "libraft/core/quorum.h"

namespace raft {
namespace {

bool may_elect(const SharedState& shared, Term term, EntryId last) {
  return !shared.copied || shared.copied->may_elect(shared.membership(), shared.self, term, last);
}

/// With more than three voters, neither a reverted voter nor the candidate may know of the revert. The
/// candidate then learns of it from the responses to its pre-vote, and passes it on when it asks for votes.
VoteReply vote_reply(const SharedState& shared, Term term, bool pre_vote, bool granted) {
  return {.term = term, .pre_vote = pre_vote, .granted = granted, .stored = shared.stored.voters};
}

/// Every stored entry is committed. A candidate that lacks one can only get a quorum with the help of a
/// reverted voter, which may have voted before anybody could tell it. If all voters agree, nobody has that
/// entry any more.
bool is_known_to_be_behind(const Candidate& candidate, const SharedState& shared) {
  const auto is_missing = [&](const StoredEntry& one) {
    return !is_log_up_to_date(shared.log.last(), one.entry);
  };
  const auto has_granted = [&](NodeId id) { return candidate.votes.contains(id) && candidate.votes.at(id); };
  return std::ranges::any_of(shared.stored.voters, is_missing) &&
         !std::ranges::all_of(shared.membership().voters, has_granted);
}

/// Returns the next role if the votes received so far decide the election.
RoleChange count_votes(Candidate& candidate, SharedState& shared) {
  const auto voted = [&](NodeId id, bool wanted) {
    const auto vote = candidate.votes.find(id);
    return vote != candidate.votes.end() && vote->second == wanted;
  };
  if (quorum_of(shared.membership(), [&](NodeId id) { return voted(id, true); })) {
    if (!may_elect(shared, candidate.pre_vote ? shared.term().next() : shared.term(), shared.log.last()))
      return std::nullopt;
    if (is_known_to_be_behind(candidate, shared)) return std::nullopt;
    return candidate.pre_vote ? campaign(shared, Campaign::kElection)
                              : make_leader(shared, candidate.predecessor);
  }
  // The election is lost if the missing votes are not enough to win it.
  if (!quorum_of(shared.membership(), [&](NodeId id) { return !voted(id, false); })) {
    return make_follower(shared, std::nullopt);
  }
  return std::nullopt;
}

}  // namespace

Role campaign(SharedState& shared, Campaign kind) {
  Candidate candidate;
  candidate.pre_vote = kind == Campaign::kPreVote;
  candidate.timeout_ticks = shared.random_election_timeout();
  candidate.votes[shared.self] = true;
  if (!candidate.pre_vote) {
    shared.enter_term(shared.term().next());
    shared.vote_for(shared.self);
  }
  const Term requested_term = candidate.pre_vote ? shared.term().next() : shared.term();
  for (NodeId peer : shared.membership().peers_of(shared.self)) {
    if (!shared.membership().is_voter(peer)) continue;
    shared.send(peer,
                RequestVote{requested_term, candidate.pre_vote, kind == Campaign::kTransfer,
                            shared.log.last(), shared.stored.voters},
                When::kDurable);
  }
  RoleChange decided = count_votes(candidate, shared);
  return decided ? std::move(*decided) : Role(std::move(candidate));
}

RoleChange on_tick(Candidate& candidate, SharedState& shared) {
  if (++candidate.elapsed_ticks < candidate.timeout_ticks + election_delay_ticks(shared, std::nullopt))
    return std::nullopt;
  return campaign(shared, shared.options.pre_vote ? Campaign::kPreVote : Campaign::kElection);
}

RoleChange on_vote(Candidate& candidate, SharedState& shared, NodeId from, const VoteReply& reply) {
  if (reply.pre_vote != candidate.pre_vote) return std::nullopt;
  const Term requested_term = candidate.pre_vote ? shared.term().next() : shared.term();
  if (reply.granted && reply.term != requested_term) return std::nullopt;  // of an earlier election
  candidate.votes.emplace(from, reply.granted);
  return count_votes(candidate, shared);
}

RoleChange answer_vote(SharedState& shared, NodeId from, const RequestVote& request, bool sticks_to_leader) {
  const bool may_vote = !sticks_to_leader || request.transfer || !shared.options.check_quorum;
  if (shared.copied) shared.copied->on_vote_request(from, request);
  const bool is_up_to_date = is_log_up_to_date(request.last, shared.log.last()) &&
                             may_elect(shared, request.term, request.last) &&
                             (!shared.copied || shared.copied->has_heard_from(request.stored, shared.self));
  if (request.pre_vote) {
    const bool granted = may_vote && is_up_to_date && request.term > shared.term();
    shared.send(from, vote_reply(shared, granted ? request.term : shared.term(), true, granted), When::kNow);
    return std::nullopt;
  }
  if (request.term < shared.term()) {
    shared.send(from, vote_reply(shared, shared.term(), false, false), When::kNow);
    return std::nullopt;
  }
  // Ignore a newer term that would only replace a working leader (thesis 6.2).
  if (request.term > shared.term() && !may_vote) return std::nullopt;
  RoleChange next;
  if (request.term > shared.term()) {
    shared.enter_term(request.term);
    next = make_follower(shared, std::nullopt);
  }
  const auto& voted_for = shared.hard_state().voted_for;
  const bool granted = is_up_to_date && (next || !sticks_to_leader) && (!voted_for || voted_for == from);
  if (granted) {
    shared.vote_for(from);
    if (!next) next = make_follower(shared, std::nullopt);
  }
  shared.send(from, vote_reply(shared, shared.term(), false, granted), When::kDurable);
  return next;
}

}  // namespace raft
