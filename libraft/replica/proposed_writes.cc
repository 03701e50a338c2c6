#include "libraft/replica/proposed_writes.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "libraft/base/check.h"

namespace raft {

bool ProposedWrites::add(std::uint64_t number, Write write, Time now) {
  const std::size_t bytes = write.command.size() + write.saved_bytes;
  const ProposalLane lane = write.lane;
  return queue_.add(number, {.write = std::move(write)}, bytes, lane, now);
}

void ProposedWrites::propose_due(Time now, const Propose& propose) {
  const auto is_abandoned = [](const Queued& one) {
    return one.write.is_abandoned && one.write.is_abandoned();
  };
  const bool awaits_lost_writes = options_.keeps_order && applied_term_ < term_;
  queue_.set_paused(!is_leader_known_ || awaits_lost_writes, now);
  if (is_leader_known_ && std::exchange(may_have_lost_, false)) {
    queue_.review([&](Queued& one) {
      if (one.term >= applied_term_) return true;
      if (!one.write.has_term || one.turn < applied_turn_ || is_abandoned(one)) return false;
      ++repeated_;
      send(one, propose);
      return true;
    });
    // The new writes follow at once, and must fit into the transport's queue together with these.
    if (options_.keeps_order) queue_.count_proposed_again();
  }
  queue_.release(now, [&](Queued& one, bool has_waited) {
    if (has_waited && is_abandoned(one)) return false;
    send(one, propose);
    return true;
  });
}

void ProposedWrites::send(Queued& queued, const Propose& propose) {
  RAFT_CHECK(!queued.payload || (queued.write.has_term && queued.term < term_));
  const bool sets_term = queued.write.has_term && options_.set_term != nullptr;
  if (sets_term && queued.payload) queued.write.command = *queued.payload;
  if (sets_term) options_.set_term(queued.write.command, term_);
  if (sets_term || !queued.payload)
    queued.payload = std::make_shared<const std::string>(std::move(queued.write.command));
  queued.term = term_;
  queued.turn = ++turns_;
  propose(queued.payload, term_);
}

void ProposedWrites::enter(Term term, bool is_leader_known) {
  term_ = std::max(term_, term);
  is_leader_known_ = is_leader_known;
}

void ProposedWrites::applied(std::uint64_t number, Time now) {
  if (const Queued* const one = options_.keeps_order ? queue_.find_proposed(number) : nullptr)
    applied_turn_ = std::max(applied_turn_, one->turn);
  queue_.applied(number, now);
}

void ProposedWrites::applied_entry_of(Term term) {
  if (std::exchange(applied_term_, term) == term) return;
  term_ = std::max(term_, term);
  may_have_lost_ = true;
}

void ProposedWrites::forget_proposed() {
  queue_.review([](const Queued&) { return false; });
}

}  // namespace raft
