#include "libraft/replica/replica.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/core/handlers.h"

namespace raft {

namespace {

constexpr std::size_t kUsualEvents = 6;  // of a step

/// Returns the configuration of the state machine, followed by the later ones in the log.
std::vector<Configuration> known_configurations(const Configuration& applied, const LogState& log) {
  std::vector<Configuration> known = {applied};
  for (const Configuration& one : log.configurations) {
    if (one.index > applied.index) known.push_back(one);
  }
  return known;
}

Error mismatch_error(const SnapshotInfo& state, const LogState& log) {
  return {
      ErrorCode::kCorruption, "data directory",
      "the state includes index " + std::to_string(state.last.index.value()) + ", but the log contains " +
          std::to_string(log.base.index.value() + 1) + " to " + std::to_string(log.last.value()) +
          "; the directories wal and snap do not belong together, or the disk has lost the end of the log"};
}

}  // namespace

Result<Replica> Replica::create(const ReplicaOptions& options, const LogStore& log, SnapshotInfo state,
                                std::vector<NodeId> state_sources, bool is_copy, Index committed,
                                std::chrono::milliseconds sole_voter_wait) {
  const LogState& found = log.initial_state();
  if (state.last.index != Index() || found.base.index == Index()) state_sources.clear();
  if (!state_sources.empty()) state.last = found.base;
  RETURN_IF_ERROR(check_options(options));
  if (state.last.index < found.base.index || state.last.index > found.last) {
    return fail(mismatch_error(state, found));
  }
  CoreStart start{.self = options.self,
                  .options = options.core,
                  .configurations = known_configurations(state.configuration, found),
                  .hard_state = found.hard_state,
                  .log = LogView(found.base, found.last, found.runs),
                  .applied = state.last.index,
                  .commit = committed <= found.last ? std::max(found.commit, committed) : found.commit,
                  .newest_time = found.newest_time,
                  .seed = options.seed,
                  .lacks_state = !state_sources.empty(),
                  .is_copy = is_copy,
                  .term_starts = found.term_starts,
                  .stored = found.stored,
                  .sole_voter_wait_ticks =
                      static_cast<std::uint64_t>(std::max<std::int64_t>(0, sole_voter_wait / options.tick))};
  start.options.tick = options.tick;
  if (!start.log.matches(state.last)) {
    return fail(ErrorCode::kCorruption, "data directory",
                "the state and the log contain different entries at index " +
                    std::to_string(state.last.index.value()));
  }
  if (start.log.last().term > found.hard_state.term) {
    return fail(ErrorCode::kCorruption, "wal",
                "the term of the last entry is higher than the persisted term");
  }
  return Replica(options, log, state.last.index, std::move(start), std::move(state_sources));
}

Replica::Replica(const ReplicaOptions& options, const LogStore& log, Index applied, CoreStart start,
                 std::vector<NodeId> state_sources)
    : options_(options),
      core_(std::move(start)),
      reads_(options.read_retry_ticks, options.held_reads_max, options.seed),
      to_apply_(applied),
      scheduled_(applied),
      applied_(applied),
      stored_(applied),
      compaction_(options.compaction, core_.log().base().index, scheduled_,
                  log.initial_state().payload_bytes),
      senders_(options.snapshots, options.seed | 1U),
      receiver_(options.snapshots, std::move(state_sources)) {}

bool Replica::is_caught_up(NodeId peer) const {
  const auto* leader = std::get_if<Leader>(&core_.role());
  return leader != nullptr && in_sync(*leader, core_.shared(), peer);
}

std::uint32_t Replica::quiet_ticks() const {
  const bool is_waiting = !reads_.empty() || !held_proposals_.empty() || !bound_.empty() ||
                          !senders_.empty() || scheduled_ < last_to_apply() || lacks_state();
  return is_waiting ? 0 : core_.quiet_ticks();
}

bool Replica::is_idle() const {
  return reads_.empty() && core_.shared().commit == core_.log().last().index;
}

DiskDelays Replica::disk_delays() const {
  const SharedState& shared = core_.shared();
  return {.log = std::chrono::milliseconds(shared.to_ms(shared.log_delay.ticks())),
          .state = std::chrono::milliseconds(shared.to_ms(shared.state_delay.ticks()))};
}

void Replica::on_transfer_request(NodeId from, Index needed) {
  if (!lacks_state() && stored_ >= needed && membership().has(from))
    senders_.begin(from, snapshot_output_, true);
}

/// Processes and removes the messages of snapshot transfers. All others are for the core, and so is a chunk
/// of a later term.
void Replica::process_snapshot_messages(ReplicaInput& input) {
  for (auto& [from, messages] : input.messages) {
    std::erase_if(messages, [&](const Message& message) {
      const auto* chunk = std::get_if<SnapshotChunk>(&message);
      const auto* ack = std::get_if<SnapshotAck>(&message);
      if (chunk != nullptr) receiver_.receive(from, *chunk, core_.status(), snapshot_output_);
      // Before the received state is complete, because a start might then prefer it to the present one.
      if (chunk != nullptr && !lost_history_ && receiver_.is_receiving(from, *chunk))
        lost_history_ = core_.check_snapshot(from, *chunk);
      if (ack != nullptr && ack->transfer == kTransferRequest) on_transfer_request(from, Index(ack->next));
      if (ack != nullptr) senders_.acknowledged(from, *ack, snapshot_output_);
      return (chunk != nullptr && chunk->term <= core_.status().term) || ack != nullptr;
    });
  }
}

void Replica::process_snapshot_results(std::vector<SnapshotResult> results, std::vector<Event>& events) {
  const Term term = core_.status().term;
  for (SnapshotResult& result : results) {
    if (const auto* opened = std::get_if<SourceOpened>(&result)) {
      senders_.handle(*opened, core_.shared().term_starts, snapshot_output_);
    } else if (const auto* read = std::get_if<ChunkRead>(&result)) {
      senders_.handle(*read, term, snapshot_output_);
    } else if (const auto* stored = std::get_if<ChunksStored>(&result)) {
      receiver_.handle(*stored, term, snapshot_output_);
    } else if (const auto* finished = std::get_if<SinkFinished>(&result)) {
      if (auto restore = receiver_.handle(*finished, snapshot_output_)) {
        restoring_ = restore->last.index;
        events.emplace_back(std::move(*restore));
      }
    } else if (const auto* failed = std::get_if<JobFailed>(&result)) {
      if (failed->sending) {
        senders_.failed(failed->transfer, snapshot_output_);
      } else {
        if (failed->error.code == ErrorCode::kNoSpace) receiver_.pause();
        receiver_.failed(failed->transfer, term, snapshot_output_);
      }
    }
  }
}

void Replica::process_snapshots(ReplicaInput& input, std::vector<Event>& events) {
  process_snapshot_messages(input);
  process_snapshot_results(std::move(input.snapshots), events);
  for (std::uint32_t i = 0; i < input.ticks; ++i) {
    senders_.tick(snapshot_output_);
    receiver_.tick(core_.status(), snapshot_output_);
  }
  if (!senders_.empty()) {
    const bool leads = core_.status().role == RoleName::kLeader;
    senders_.keep_only(core_.membership().peers_of(options_.self), snapshot_output_, leads);
  }
  for (const NodeId peer : input.disconnected) senders_.disconnected(peer);
  for (const SnapshotEnded& ended : senders_.take_ended()) events.emplace_back(ended);
}

void Replica::compact_log(const ReplicaInput& input, std::vector<Event>& events) {
  if (!input.synced || receiver_.installing()) return;
  const auto needed = senders_.needed_entries([this](NodeId peer) { return match_of_late_peer(peer); });
  std::vector<Index> matches;
  if (const auto* leader = std::get_if<Leader>(&core_.role())) {
    for (const auto& [id, peer] : leader->peers) matches.push_back(peer.match());
  }
  if (const auto upto = compaction_.compact(*input.synced, needed, input.retained, std::move(matches)))
    events.emplace_back(Compact{*upto});
}

/// If this member is the leader and `peer` responds but has not caught up, returns how far its log matches.
std::optional<Index> Replica::match_of_late_peer(NodeId peer) const {
  const auto* leader = std::get_if<Leader>(&core_.role());
  if (leader == nullptr || is_caught_up(peer)) return std::nullopt;
  const auto found = leader->peers.find(peer);
  if (found == leader->peers.end() || !found->second.active) return std::nullopt;
  return found->second.match();
}

/// An index that is not committed may never be reached, so such a read also takes the usual path.
void Replica::answer_forwarded_reads(ReplicaInput& input, ReplicaWork& work) const {
  for (const ForwardedRead& read : input.forwarded_reads) {
    const auto index = core_.read_index_for(read.asker, read.term);
    if (!index || *index > core_.shared().commit) input.read_tickets.push_back(read.ticket);
    if (!index) continue;
    if (work.reads.empty()) work.reads.push_back({.index = *index});  // it is the same for all
    work.reads.back().tickets.push_back(read.ticket);
  }
}

/// The core gets them before any event that can change its term or its role, and only if it will append them.
void Replica::pass_on_bound_proposals(ReplicaInput& input, std::vector<Event>& events, ReplicaWork& work) {
  const CoreStatus status = core_.status();
  const auto* const leader = std::get_if<Leader>(&core_.role());
  bound_.begin_step(status.term, input.ticks);
  for (auto& [from, messages] : input.messages) {
    for (Message& message : messages) {
      auto* const forward = std::get_if<ForwardProposals>(&message);
      if (forward == nullptr || !forward->is_bound) continue;
      std::vector<SharedBytes> payloads = std::exchange(forward->payloads, {});
      if (leader == nullptr || !core_.is_expected_sender(from, message)) continue;
      for (SharedBytes& payload : payloads) bound_.add({std::move(payload), forward->term});
    }
  }
  for (BoundProposal& proposal : input.bound_proposals) bound_.add(std::move(proposal));
  if (bound_.empty()) return;
  if (leader != nullptr) {
    if (!leader->transfer) events.emplace_back(Propose{bound_.take(status.term)});
  } else if (status.leader) {
    work.outgoing[*status.leader].emplace_back(
        ForwardProposals{.term = status.term, .payloads = bound_.take(status.term), .is_bound = true});
  }
}

void Replica::add_events(ReplicaInput& input, std::vector<Event>& events, ReplicaWork& work) {
  events.emplace_back(WallTime{input.wall_time});
  // A batch whose last entry the log lacks is no delay of the state.
  if (input.ticks > 0 && !lacks_state())
    events.emplace_back(Applied{input.state_awaits_log ? std::max(stored_, to_apply_) : stored_});
  pass_on_bound_proposals(input, events, work);
  // After a heartbeat, these would shorten the election timeout and the promise for lease reads.
  for (std::uint32_t i = 0; i < input.slept_ticks; ++i) events.emplace_back(Tick{});
  if (input.paused) events.emplace_back(Paused{});
  if (input.persisted) events.emplace_back(Persisted{*input.persisted});
  if (input.round_trip) events.emplace_back(*input.round_trip);
  if (input.stalled) events.emplace_back(std::move(*input.stalled));
  if (input.target) events.emplace_back(std::move(*input.target));
  compact_log(input, events);
  process_snapshots(input, events);
  for (auto& [from, messages] : input.messages) {
    for (Message& message : messages) events.emplace_back(Received{from, std::move(message)});
  }
  for (NodeId peer : input.disconnected) events.emplace_back(Disconnected{peer});
  for (std::uint32_t i = 0; i < input.ticks; ++i) {
    ++tick_;
    reads_.tick();
    if (i >= input.slept_ticks) events.emplace_back(Tick{});
  }
  if (!input.proposals.empty()) events.emplace_back(Propose{std::move(input.proposals)});
  if (input.transfer) events.emplace_back(*input.transfer);
  const CoreStatus status = core_.status();
  const bool leader_known = status.leader.has_value();
  if (input.ticks > 0) {
    while (!held_proposals_.empty() && held_proposals_.front().until_tick <= tick_)
      held_proposals_.pop_front();
    if (leader_known && !held_proposals_.empty()) {
      Propose again;
      for (HeldProposal& held : held_proposals_) again.payloads.push_back(std::move(held.payload));
      held_proposals_.clear();
      events.emplace_back(std::move(again));
    }
  }
  // Requests to the leader of an earlier term may never be answered.
  if (std::exchange(reads_term_, status.term) != status.term) reads_.retry();
  const bool has_new_reads = !input.read_tickets.empty();
  reads_.add(input.read_tickets);
  if (has_new_reads || input.ticks > 0) {
    if (const auto id = reads_.begin_request(leader_known)) events.emplace_back(ReadIndex{*id});
  }
}

void Replica::hold_proposals(std::vector<SharedBytes> proposals) {
  for (SharedBytes& payload : proposals) {
    if (held_proposals_.size() >= options_.held_proposals_max) return;
    held_proposals_.push_back({std::move(payload), tick_ + options_.held_ticks_max});
  }
}

ReplicaWork Replica::step(ReplicaInput input) {
  ReplicaWork work;
  compaction_.set_room(input.log_room, input.ticks);
  if (input.persisted) {
    outbox_.release(*input.persisted, work.outgoing);
    work.install = receiver_.persisted(*input.persisted, core_.status().term, snapshot_output_);
  }
  if (input.applied) {
    applied_ = *input.applied;
    stored_ = std::min(applied_, input.stored.value_or(applied_));
    is_state_full_ = input.is_state_full;
    receiver_.applied(stored_);  // until then, a waiting write may need the files of the last snapshot
    while (!applying_.empty() && applying_.front().first <= *input.applied) {
      applying_bytes_ -= applying_.front().second;
      applying_.pop_front();
    }
  }
  std::vector<Event> events;
  events.reserve(kUsualEvents + input.slept_ticks);
  process_entries_read(input, events, work);
  answer_forwarded_reads(input, work);
  add_events(input, events, work);
  Effects effects = core_.step(std::move(events));
  handle_restore_result(effects);
  handle_effects(std::move(effects), work);
  schedule_entries(work);
  reads_.take_ready(std::max(to_apply_, scheduled_), work.reads);
  work.sync = compaction_.is_due(stored_);
  work.transfers = senders_.take_verdicts();
  work.jobs = std::exchange(snapshot_output_.jobs, {});
  for (auto& [to, messages] : std::exchange(snapshot_output_.outgoing, {}))
    std::ranges::move(messages, std::back_inserter(work.outgoing[to]));
  return work;
}

/// Processes the core's decision about the snapshot that this step has offered to it.
void Replica::handle_restore_result(const Effects& effects) {
  if (!std::exchange(restoring_, std::nullopt)) return;
  if (!effects.accepted_snapshot) {
    receiver_.refused(core_.status().term, snapshot_output_);
    return;
  }
  receiver_.accepted(effects.persist->sequence);
  compaction_.reset(effects.accepted_snapshot->index);
  // The snapshot includes the entries that were to be applied next. Continue after it.
  scheduled_ = effects.accepted_snapshot->index;
}

void Replica::handle_effects(Effects effects, ReplicaWork& work) {
  work.persist = std::move(effects.persist);
  outbox_.add(std::move(effects.sends), work.outgoing);
  for (const ReadReady& ready : effects.reads_ready) reads_.answered(ready.id, ready.index);
  if (!effects.reads_failed.empty()) reads_.retry();
  work.lost_history = lost_history_ ? lost_history_ : effects.lost_history;
  work.has_copy_caught_up = effects.has_copy_caught_up;
  work.second_leader = effects.second_leader;
  work.lost_entries = std::move(effects.lost_entries);
  for (NodeId peer : effects.snapshot_peers) senders_.begin(peer, snapshot_output_);
  work.log_reads = std::move(effects.log_reads);
  hold_proposals(std::move(effects.rejected_proposals));
  to_apply_ = std::max(to_apply_, effects.apply);
}

/// The core checks whether the entries for a peer are still those of its log, and still needed.
void Replica::process_entries_read(ReplicaInput& input, std::vector<Event>& events, ReplicaWork& work) {
  for (auto& [request, entries] : input.entries_read) {
    if (request.peer != options_.self) {
      if (request.first <= core_.log().base().index) entries.clear();  // compacted meanwhile
      events.emplace_back(LogReadResult{.peer = request.peer, .entries = std::move(entries)});
      continue;
    }
    is_reading_ = false;
    // A snapshot may include them by now.
    if (request.first == scheduled_.next()) schedule(std::move(entries), work);
  }
}

Index Replica::last_to_apply() const {
  const bool goes_ahead = may_apply_early_ && core_.shared().has_slow_log() && awaits_log_ <= to_apply_;
  return goes_ahead ? core_.shared().commit : to_apply_;
}

/// Removes the first entry that has to wait for the log, and all after it.
void Replica::keep_appliable(std::vector<Entry>& entries) {
  const auto waits = std::ranges::find_if(
      entries, [this](const Entry& entry) { return entry.index > to_apply_ && !may_apply_early_(entry); });
  if (waits == entries.end()) return;
  awaits_log_ = waits->index;
  entries.erase(waits, entries.end());
}

/// Entries that are not durable are always in memory, so only the others are ever read from the log.
void Replica::schedule_entries(ReplicaWork& work) {
  while (!lacks_state() && !is_reading_ && !receiver_.installing() && scheduled_ < last_to_apply() &&
         applying_bytes_ < options_.applying_bytes_max && !is_state_full_) {
    const std::size_t room = options_.applying_bytes_max - applying_bytes_;
    if (auto entries = core_.log().cached(scheduled_.next(), last_to_apply(), room)) {
      keep_appliable(*entries);
      if (!entries->empty()) schedule(std::move(*entries), work);
      continue;
    }
    RAFT_CHECK(scheduled_ < to_apply_);
    is_reading_ = true;
    work.log_reads.push_back({.peer = options_.self,
                              .first = scheduled_.next(),
                              .last = to_apply_,
                              .bytes_max = std::min(room, options_.core.append_bytes_max)});
  }
}

void Replica::schedule(std::vector<Entry> entries, ReplicaWork& work) {
  RAFT_CHECK(!entries.empty());
  std::size_t bytes = 0;
  for (const Entry& entry : entries) bytes += entry.bytes().size();
  scheduled_ = entries.back().index;
  compaction_.add_entries(scheduled_, bytes);
  applying_.emplace_back(scheduled_, bytes);
  applying_bytes_ += bytes;
  work.apply.insert(work.apply.end(), std::make_move_iterator(entries.begin()),
                    std::make_move_iterator(entries.end()));
}

}  // namespace raft
