#include "libraft/core/core.h"

#include <algorithm>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/core/handlers.h"
#include "libraft/core/reverts.h"
#include "libraft/core/term_starts.h"

namespace raft {
namespace {

template <class... Handlers>
struct Overloaded : Handlers... {
  using Handlers::operator()...;
};

/// How far a single message can raise the term. Members need not be ahead of each other by more: even with an
/// election in every second, this takes more than a century.
constexpr std::uint64_t kTermStepMax = std::uint64_t{1} << 32U;

void fail_local_reads(std::vector<PendingRead>& reads, std::vector<std::uint64_t>& failed) {
  for (const PendingRead& read : reads) {
    if (!read.from) failed.push_back(read.id);
  }
}

bool has_caught_up(const SharedState& shared) {
  return shared.copied->has_caught_up(std::min(shared.commit, shared.durable)) && !lacks_stored_entry(shared);
}

}  // namespace

Core::Core(CoreStart start) : shared_(std::move(start)) {
  RAFT_CHECK(shared_.options.validate().empty());
  Follower follower = make_follower(shared_, std::nullopt);
  // A member that has just started does not know a leader, and the pre-vote protects a working one. So the
  // first election needs to wait only for the random part of the timeout.
  if (shared_.options.pre_vote && shared_.granted_lease_ticks == 0)
    follower.timeout_ticks -= shared_.options.election_ticks;
  role_ = std::move(follower);
}

Effects Core::step(std::vector<Event> events) {
  for (Event& event : events) handle(std::move(event));
  if (auto* leader = std::get_if<Leader>(&role_)) change_role(flush(*leader, shared_));
  if (const auto* follower = std::get_if<Follower>(&role_)) commit_announced(*follower, shared_);
  if (shared_.copied && (std::holds_alternative<Leader>(role_) || has_caught_up(shared_)))
    shared_.mark_as_caught_up();
  Effects effects = shared_.finish_step();
  shared_.log.trim_cache(effects.apply, shared_.options.cache_bytes_max);
  return effects;
}

void Core::handle(Event&& event) {
  auto* const leader = std::get_if<Leader>(&role_);
  auto* const follower = std::get_if<Follower>(&role_);
  std::visit(Overloaded{
                 [&](Tick) {
                   if (shared_.granted_lease_ticks > 0) --shared_.granted_lease_ticks;
                   tick_priorities(shared_);
                   shared_.measure_delays();
                   change_role(std::visit([&](auto& role) { return on_tick(role, shared_); }, role_));
                 },
                 [&](WallTime time) { shared_.wall_time = std::min(time.now, kEntryTimeMax); },
                 [&](Propose& propose) {
                   if (leader != nullptr) return on_propose(*leader, shared_, std::move(propose.payloads));
                   if (follower != nullptr)
                     return on_propose(*follower, shared_, std::move(propose.payloads));
                   shared_.reject_proposals(std::move(propose.payloads));
                 },
                 [&](ReadIndex read) {
                   if (leader != nullptr) return on_read(*leader, shared_, read.id);
                   if (follower != nullptr) return on_read(*follower, shared_, read.id);
                   shared_.out.reads_failed.push_back(read.id);
                 },
                 [&](Received& received) { receive(received.from, std::move(received.message)); },
                 [&](Disconnected disconnected) {
                   if (leader != nullptr) return on_peer_disconnected(*leader, shared_, disconnected.peer);
                   if (follower == nullptr || follower->leader != disconnected.peer) return;
                   change_role(on_leader_disconnected(*follower, shared_));
                 },
                 [&](Persisted persisted) { shared_.persisted(persisted.sequence); },
                 [&](Applied applied) { shared_.last_applied = applied.index; },
                 [&](RoundTrip measured) { shared_.link_delay_ms = measured.ms / 2; },
                 [&](StalledPeers& stalled) {
                   if (leader != nullptr) leader->stalled = std::move(stalled.peers);
                 },
                 [&](LogReadResult& read) {
                   if (leader != nullptr) on_log_read(*leader, shared_, std::move(read));
                 },
                 [&](TransferLeadership& request) {
                   if (leader != nullptr) on_transfer(*leader, shared_, request);
                 },
                 [&](SetMembershipTarget& request) {
                   shared_.target = std::move(request.target);
                   shared_.target_applied = request.applied;
                 },
                 [&](Paused) {
                   if (leader != nullptr) leader->lease = Lease{.tick = leader->lease.tick};
                 },
                 [&](Compact compact) { shared_.compact(compact.upto); },
                 [&](Restore& restore) { restore_snapshot(std::move(restore)); },
                 [&](SnapshotEnded ended) {
                   if (leader != nullptr) on_snapshot_ended(*leader, ended);
                 },
             },
             event);
}

/// Refuses messages from servers that are not members. Requests for votes and entries are accepted from all:
/// if this member was away, it does not know yet who has joined the cluster and may lead it now.
bool Core::is_expected_sender(NodeId from, const Message& message) const {
  return std::holds_alternative<RequestVote>(message) || std::holds_alternative<AppendEntries>(message) ||
         shared_.membership().has(from) || shared_.configurations.at(shared_.commit).members.has(from) ||
         status().leader == from || (shared_.lacks_state && std::holds_alternative<SnapshotChunk>(message));
}

/// Enters a later term, but not yet the much later one of the message. So no message can use up the terms
/// that future elections need. If others are in that term, their next messages lead this member there.
void Core::approach_term_of(const Message& message) {
  const auto* vote = std::get_if<VoteReply>(&message);
  const bool is_current_term = std::holds_alternative<AppendEntries>(message) ||
                               std::holds_alternative<AppendReply>(message) ||
                               (vote != nullptr && !vote->granted);
  if (is_current_term) follow_in_term(shared_.term() + kTermStepMax);
}

void Core::receive(NodeId from, Message&& message) {
  if (!is_expected_sender(from, message)) return;
  shared_.silence.heard(from, shared_.tick);
  const Term term = term_of(message);
  if (term > shared_.term() && term - shared_.term() > kTermStepMax) return approach_term_of(message);
  change_role(check_for_revert(role_, shared_, from, message));
  if (shared_.out.lost_history) return;
  auto* const leader = std::get_if<Leader>(&role_);
  auto* const follower = std::get_if<Follower>(&role_);
  std::visit(
      Overloaded{
          [&](RequestVote& request) { change_role(answer_vote(shared_, from, request, sticks_to_leader())); },
          [&](VoteReply& reply) { receive_vote(from, reply); },
          [&](AppendEntries& append) { receive_append(from, std::move(append)); },
          [&](AppendReply& reply) {
            if (reply.term > shared_.term()) return follow_in_term(reply.term);
            if (leader == nullptr || reply.term < shared_.term()) return;
            on_reply(*leader, shared_, from, reply);
          },
          [&](TimeoutNow& now) {
            if (follower != nullptr && now.term == shared_.term()) change_role(on_timeout_now(shared_, from));
          },
          [&](ForwardProposals& forward) {
            if (leader != nullptr) return on_propose(*leader, shared_, std::move(forward.payloads));
            shared_.reject_proposals(std::move(forward.payloads));
          },
          [&](ReadIndexRequest& request) {
            if (leader != nullptr) on_read_request(*leader, shared_, from, request);
          },
          // Without a state, this member starts no election, and might not learn of the sender's term.
          [&](SnapshotChunk& chunk) {
            if (shared_.lacks_state && chunk.term > shared_.term()) follow_in_term(chunk.term);
          },
          // These are not for the core: the replica processes snapshots, and the application its own
          // messages.
          [&](SnapshotAck&) {},
          [&](PeerMessage&) {},
          [&](ElectionPriority& announced) { record_priority(shared_, from, announced.priority); },
          // The index is valid whatever has happened since the request was sent, also if there is a new
          // leader.
          [&](ReadIndexReply& reply) {
            if (shared_.copied && shared_.copied->on_read_index(reply)) return;
            if (reply.id == kDurableAnnouncement) {
              if (follower != nullptr) on_announcement(*follower, shared_, from, reply);
            } else if (follower == nullptr || check_read_index(*follower, shared_, from, reply)) {
              shared_.out.reads_ready.push_back({reply.id, reply.index});
            }
          },
      },
      message);
}

void Core::receive_append(NodeId from, AppendEntries&& append) {
  const auto leader = status().leader;
  const bool knows_other_leader = leader && leader != from;
  const bool is_second_of_term = knows_other_leader && append.term == shared_.term();
  if (is_second_of_term ||
      is_from_outdated_sole_voter(shared_, append, knows_other_leader && sticks_to_leader())) {
    // A follower may only have missed that its leader has left, so it blames nobody.
    if (is_second_of_term || leader == shared_.self)
      shared_.out.second_leader = {.id = from, .term = append.term};
    return;
  }
  shared_.false_alarms.leader_is_alive(append.term, append.term < shared_.term(), shared_.tick);
  if (append.term < shared_.term()) {
    // The sender is no longer the leader. The response tells it the current term, even if this member could
    // not win an election itself (thesis 9.6).
    shared_.send(from,
                 AppendReply{.term = shared_.term(), .success = false, .match = {}, .hint = {}, .round = 0},
                 When::kDurable);
    return;
  }
  const bool is_new_term = append.term > shared_.term();
  if (is_new_term) shared_.enter_term(append.term);
  // In a new term, the same leader counts its read rounds from 0 again.
  const auto* follower = std::get_if<Follower>(&role_);
  if (is_new_term || follower == nullptr || follower->leader != from) {
    change_role(make_follower(shared_, from));
  }
  on_append(std::get<Follower>(role_), shared_, from, std::move(append));
}

void Core::receive_vote(NodeId from, const VoteReply& reply) {
  if (reply.term > shared_.term() && !reply.granted) return follow_in_term(reply.term);
  auto* candidate = std::get_if<Candidate>(&role_);
  if (candidate == nullptr || (!reply.pre_vote && reply.term < shared_.term())) return;
  change_role(on_vote(*candidate, shared_, from, reply));
}

void Core::restore_snapshot(Restore&& restore) {
  // Only followers receive snapshots. One that ends at or before the commit index is useless,
  // unless there is no state.
  const bool is_in_log = restore.last.index >= shared_.log.base().index && shared_.log.matches(restore.last);
  const bool useful = std::holds_alternative<Follower>(role_) &&
                      (restore.last.index > shared_.commit || (shared_.lacks_state && is_in_log));
  const bool is_valid = restore.last.term <= shared_.term() && restore.last.index < Index(kCountMax) &&
                        restore.configuration.index <= restore.last.index;
  if (useful && is_valid)
    shared_.restore(restore.last, std::move(restore.configuration), std::move(restore.term_starts));
}

std::optional<LostHistory> Core::check_snapshot(NodeId from, const SnapshotChunk& chunk) const {
  const EntryId committed{shared_.commit, shared_.log.term_at(shared_.commit).value_or(Term())};
  const auto lost = find_lost_entry(shared_.term_starts, committed, chunk.term_starts, chunk.last);
  if (!lost) return std::nullopt;
  return LostHistory{.leader = from, .first = *lost, .last = shared_.commit};
}

bool Core::sticks_to_leader() const {
  if (shared_.granted_lease_ticks > 0) return true;
  if (const auto* follower = std::get_if<Follower>(&role_)) return has_active_leader(*follower, shared_);
  return std::holds_alternative<Leader>(role_);
}

void Core::follow_in_term(Term term) {
  shared_.enter_term(term);
  change_role(make_follower(shared_, std::nullopt));
}

void Core::change_role(RoleChange&& next) {
  if (!next) return;
  auto& failed = shared_.out.reads_failed;
  if (auto* leader = std::get_if<Leader>(&role_)) {
    fail_local_reads(leader->reads, failed);
    fail_local_reads(leader->early_reads, failed);
    const Term led = shared_.log.last().term;
    if (!leader->timeout_now_sent_in_term)
      shared_.false_alarms.leader_is_alive(led, led < shared_.term(), shared_.tick);
  }
  role_ = std::move(*next);
}

std::optional<Index> Core::read_index_for(NodeId asker, Term term) const {
  const auto* leader = std::get_if<Leader>(&role_);
  return leader == nullptr ? std::nullopt : raft::read_index_for(*leader, shared_, asker, term);
}

std::uint32_t Core::quiet_ticks() const {
  if (shared_.is_writing() || shared_.state_delay.busy()) return 0;
  std::uint32_t quiet = 0;
  if (const auto* leader = std::get_if<Leader>(&role_)) quiet = raft::quiet_ticks(*leader, shared_);
  if (const auto* follower = std::get_if<Follower>(&role_)) quiet = raft::quiet_ticks(*follower, shared_);
  const std::uint32_t heartbeat = shared_.options.heartbeat_ticks;
  if (shared_.options.election_priority > 0)  // until it is announced again
    quiet = std::min(quiet, heartbeat - 1 - static_cast<std::uint32_t>(shared_.tick % heartbeat));
  // The state machine does not report when it is done. It is looked at long before it counts as slow.
  if (shared_.last_applied < shared_.out.apply) quiet = std::min(quiet, heartbeat / 4);
  return quiet;
}

bool Core::is_quorum_silent() const {
  const auto* leader = std::get_if<Leader>(&role_);
  return leader != nullptr && raft::is_quorum_silent(*leader, shared_);
}

CoreStatus Core::status() const {
  CoreStatus status{.role = RoleName::kFollower,
                    .term = shared_.term(),
                    .leader = std::nullopt,
                    .commit = shared_.commit,
                    .durable = shared_.durable,
                    .last = shared_.log.last(),
                    .base = shared_.log.base().index,
                    .is_reverted = shared_.stored.forgotten.has_value()};
  if (const auto* follower = std::get_if<Follower>(&role_)) {
    status.leader = follower->leader;
  } else if (const auto* candidate = std::get_if<Candidate>(&role_)) {
    status.role = candidate->pre_vote ? RoleName::kPreCandidate : RoleName::kCandidate;
  } else {
    status.role = RoleName::kLeader;
    status.leader = shared_.self;
  }
  return status;
}

}  // namespace raft
