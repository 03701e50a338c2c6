#include "libraft/core/shared_state.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/core/term_starts.h"

namespace raft {
namespace {

/// For so long, a committed entry waits for the disk of this member. Healthy disks differ by less, so their
/// members have everything in their files when they answer.
constexpr std::uint64_t kPatienceMs = 20;
/// A slow disk delays only some writes of a state, because they are not synced. So the state counts as slow
/// for so many election timeouts after each of them.
constexpr std::uint64_t kSlowStateTimeouts = 60;

/// Merges two successive acknowledgements to the same leader into `earlier`. Returns false if this is not
/// possible.
bool merge_replies(Message& earlier, const Message& later) {
  auto* first = std::get_if<AppendReply>(&earlier);
  const auto* second = std::get_if<AppendReply>(&later);
  if (first == nullptr || second == nullptr || !first->success || !second->success) return false;
  if (first->term != second->term) return false;
  first->match = std::max(first->match, second->match);
  first->round = std::max(first->round, second->round);
  first->hint = second->hint;
  return true;
}

}  // namespace

SharedState::SharedState(CoreStart start)
    : self(start.self),
      options(start.options),
      lacks_state(start.lacks_state),
      configurations(std::move(start.configurations)),
      log(std::move(start.log)),
      term_starts(std::move(start.term_starts)),
      stored(std::move(start.stored)),
      durable(log.last().index),
      durable_max(durable),
      random(start.seed),
      newest_time(start.newest_time),
      hard_state_(start.hard_state) {
  RAFT_CHECK(log.base().index <= start.applied && start.applied <= log.last().index);
  RAFT_CHECK(log.last().term <= hard_state_.term);
  out.apply = start.applied;
  if (start.is_copy || stored.forgotten) copied.emplace(random.next() >> 1U);
  if (is_sole_voter()) sits_out_until = start.sole_voter_wait_ticks;
  commit_to(std::max(start.applied, start.commit));
  // A member that has never taken part in the cluster cannot have confirmed a lease.
  if (options.lease_reads && term() > Term()) granted_lease_ticks = options.election_ticks;
}

void SharedState::enter_term(Term term) {
  RAFT_CHECK(term > hard_state_.term);
  hard_state_ = {term, std::nullopt};
  hard_state_dirty_ = true;
}

void SharedState::vote_for(NodeId candidate) {
  if (hard_state_.voted_for == candidate) return;
  RAFT_CHECK(!hard_state_.voted_for);
  hard_state_.voted_for = candidate;
  hard_state_dirty_ = true;
}

void SharedState::send(NodeId to, Message message, When when) {
  if (!queued_messages_.empty() && queued_messages_.back().when == when &&
      queued_messages_.back().send.to == to && merge_replies(queued_messages_.back().send.message, message)) {
    return;
  }
  queued_messages_.push_back({Send{to, std::move(message), 0}, when});
}

void SharedState::reject_proposals(std::vector<SharedBytes> payloads) {
  out.rejected_proposals.insert(out.rejected_proposals.end(), std::make_move_iterator(payloads.begin()),
                                std::make_move_iterator(payloads.end()));
}

void SharedState::append(Entry entry) {
  if (const Term previous = log.last().term; entry.term != previous)
    term_starts.push_back({entry.index, entry.term, previous, entry.time});
  log.append(entry);
  if (entry.type == EntryType::kConfiguration) {
    auto members = decode_membership(entry.bytes());
    RAFT_CHECK(members.has_value());  // follower.cc rejects invalid configurations
    configurations.append({entry.index, std::move(*members)});
  }
  newest_time = std::max(newest_time, entry.time);
  unwritten_.push_back(std::move(entry));
}

void SharedState::append_new(EntryType type, SharedBytes payload) {
  append({.index = log.last().index.next(),
          .term = term(),
          .type = type,
          .payload = std::move(payload),
          .time = std::max(newest_time, wall_time)});
}

void SharedState::truncate_from(Index first) {
  RAFT_CHECK(first > commit);
  log.truncate_from(first);
  while (!term_starts.empty() && term_starts.back().index >= first) term_starts.pop_back();
  configurations.truncate_from(first);
  durable = std::min(durable, first.previous());
  // The writes in progress no longer make entries from `first` on durable, even if the same entry is appended
  // again later: a write in between replaces it on disk.
  for (PendingWrite& write : pending_writes_) write.last = std::min(write.last, first.previous());
  while (!unwritten_.empty() && unwritten_.back().index >= first) unwritten_.pop_back();
}

void SharedState::commit_to(Index index) {
  RAFT_CHECK(index <= log.last().index);
  commit = std::max(commit, index);
  configurations.commit_to(commit);
}

void SharedState::compact(Index upto) {
  RAFT_CHECK(upto <= out.apply && upto <= durable);
  if (upto <= log.base().index) return;
  log.compact_to(upto);
  unwritten_base_ = log.base();
}

void SharedState::restore(EntryId last, Configuration configuration, std::vector<TermStart> starts) {
  RAFT_CHECK(last.index > commit || (lacks_state && log.matches(last)));
  lacks_state = false;
  // The writes in progress make no entries after the old commit index durable, until the new base is durable.
  durable = std::min(durable, commit);
  const bool kept = log.term_at(last.index) == std::optional<Term>(last.term);
  for (PendingWrite& write : pending_writes_) write.last = std::min(write.last, commit);
  if (kept) {
    log.compact_to(last.index);
    std::erase_if(unwritten_, [&](const Entry& entry) { return entry.index <= last.index; });
  } else {
    log = LogView(last, last.index, {});
    unwritten_.clear();
    term_starts = term_starts_until(term_starts, commit);
  }
  std::erase_if(starts, [&](const TermStart& one) { return one.index > last.index; });
  term_starts = merge_term_starts(std::move(starts), term_starts);
  unwritten_base_ = last;
  commit = std::max(commit, last.index);
  if (!kept || configuration.index > configurations.newest().index) {
    configurations = ConfigurationLog(std::vector{std::move(configuration)});
  } else {
    configurations.commit_to(commit);
    configurations.add_committed(std::move(configuration));
  }
  out.accepted_snapshot = last;
}

/// The mark is written no later than any entry that the member receives from now on. So no crash leaves a log
/// that has got past the proof, but still lacks entries.
void SharedState::mark_as_reverted(Index forgotten) {
  if (!copied) copied.emplace(random.next() >> 1U);
  if (stored.forgotten && (*stored.forgotten > log.last().index || *stored.forgotten >= forgotten)) return;
  stored.forgotten = forgotten;
  has_unwritten_progress = is_progress_due_ = true;
}

void SharedState::mark_as_caught_up() {
  RAFT_CHECK(copied.has_value());
  copied.reset();
  out.has_copy_caught_up = true;
  if (std::exchange(stored.forgotten, std::nullopt)) has_unwritten_progress = is_progress_due_ = true;
}

/// With the default timeouts, this comes before the driver would write the commit index, and replaces that
/// write.
void SharedState::write_progress_if_idle() {
  if (has_unwritten_progress && !is_writing() && tick >= written_tick_ + (options.election_ticks / 2))
    is_progress_due_ = true;
}

void SharedState::measure_delays() {
  silence.tick(2 * link_delay_ms);
  const std::uint32_t forget_ticks = 5 * options.election_ticks;
  log_delay.tick(persisted_sequence_, !pending_writes_.empty(), forget_ticks);
  if (last_applied) state_delay.tick(last_applied->value(), *last_applied < out.apply, forget_ticks);
  log_lag.tick(durable.value(), commit > durable, UINT32_MAX);
  if (state_delay.ticks() > options.heartbeat_ticks)
    slow_state_until = tick + (kSlowStateTimeouts * options.election_ticks);
}

/// A delay is counted in ticks, so it can be up to one tick too high.
bool SharedState::exceeds_patience(std::uint64_t delay_ms) const {
  return delay_ms >= kPatienceMs + to_ms(1);
}

/// The files of a single member are the only copy, so it always writes them before it answers.
bool SharedState::has_slow_disk() const {
  return has_slow_log() || (tick < slow_state_until && membership().voters.size() > 1);
}

/// Without a state, a member counts as slow, so that a leader prefers other successors.
std::uint64_t SharedState::delay_ms() const {
  const std::uint32_t state_ticks = lacks_state ? 2 * options.heartbeat_ticks : state_delay.ticks();
  return std::max({to_ms(log_delay.ticks()), to_ms(state_ticks), link_delay_ms});
}

void SharedState::persisted(std::uint64_t sequence) {
  RAFT_CHECK(sequence <= sequence_);
  persisted_sequence_ = std::max(persisted_sequence_, sequence);
  while (!pending_writes_.empty() && pending_writes_.front().sequence <= sequence) {
    durable = std::max(durable, pending_writes_.front().last);
    pending_writes_.pop_front();
  }
  durable_max = std::max(durable_max, durable);
}

Effects SharedState::finish_step() {
  const bool appends = std::exchange(is_progress_due_, false) || hard_state_dirty_ || !unwritten_.empty();
  if (appends || unwritten_base_) {
    ++sequence_;
    written_tick_ = tick;
    pending_writes_.push_back({sequence_, log.last().index});
    Persist persist{.sequence = sequence_,
                    .hard_state = std::nullopt,
                    .base = std::exchange(unwritten_base_, std::nullopt),
                    .entries = std::exchange(unwritten_, {}),
                    .commit = commit};
    if (appends && std::exchange(has_unwritten_progress, false)) persist.stored = stored;
    if (persist.base) {
      persist.term_starts = term_starts_until(term_starts, persist.base->index);
      if (!persist.term_starts.empty()) {
        const Index oldest = persist.term_starts.front().index;
        std::erase_if(term_starts, [&](const TermStart& one) { return one.index < oldest; });
      }
    }
    if (std::exchange(hard_state_dirty_, false)) {
      persist.hard_state = hard_state_;
      hard_state_sequence_ = sequence_;
    }
    out.persist = std::move(persist);
  }
  // A member must not answer in a term, or with a vote, that it could forget in a crash.
  for (QueuedMessage& queued : queued_messages_) {
    const std::uint64_t after = queued.when == When::kDurable ? sequence_ : hard_state_sequence_;
    queued.send.after = queued.when != When::kAtOnce && after > persisted_sequence_ ? after : 0;
    out.sends.push_back(std::move(queued.send));
  }
  queued_messages_.clear();
  out.apply = std::max(out.apply, std::min(commit, durable));
  return std::exchange(out, Effects{.apply = out.apply});
}

std::uint32_t SharedState::election_duration() const {
  const std::uint64_t two_round_trips = 4 * link_delay_ms / std::max<std::uint64_t>(1, to_ms(1));
  return 1 + static_cast<std::uint32_t>(std::min<std::uint64_t>(options.election_ticks / 50 + two_round_trips,
                                                                options.election_ticks / 8));
}

std::uint32_t SharedState::random_election_timeout() {
  const std::uint64_t from = early_elections_from.value_or(0);
  if (early_elections_from && tick < from + options.election_ticks) {
    const std::uint64_t wait = from - std::min(from, tick);
    const std::uint64_t grown = (tick - std::min(from, tick)) / 2;
    return static_cast<std::uint32_t>(wait + election_duration() + grown +
                                      random.below(1 + options.election_ticks / 8 + grown));
  }
  return options.election_ticks + static_cast<std::uint32_t>(random.below(options.election_jitter_ticks));
}

Follower make_follower(SharedState& shared, std::optional<NodeId> leader) {
  Follower follower;
  follower.leader = leader;
  if (leader) shared.early_elections_from.reset();
  follower.timeout_ticks = shared.random_election_timeout();
  return follower;
}

}  // namespace raft
