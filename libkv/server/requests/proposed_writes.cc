#include "libkv/server/requests/proposed_writes.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "libkv/machine/command.h"

namespace kv {

bool ProposedWrites::add(std::uint64_t number, Write write, Time now) {
  const std::size_t bytes = write.command.size() + write.saved_bytes;  // applying costs as much as before
  using enum raft::ProposalLane;
  const raft::ProposalLane by_size = bytes > kSmallBytesMax ? kLarge : kSmall;
  const raft::ProposalLane lane = write.is_upkeep ? kUpkeep : by_size;
  return queue_.add(number, {.write = std::move(write)}, bytes, lane, now);
}

std::vector<raft::SharedBytes> ProposedWrites::take_due(Time now) {
  std::vector<raft::SharedBytes> payloads;
  const auto is_abandoned = [](const Queued& one) {
    return one.write.is_abandoned && one.write.is_abandoned();
  };
  if (is_leader_known_ && std::exchange(may_have_lost_, false)) {
    queue_.review([&](Queued& one) {
      if (one.term >= applied_term_) return true;
      if (!one.write.has_term || is_abandoned(one)) return false;
      ++repeated_;
      payloads.push_back(propose(one, *one.payload));
      return true;
    });
  }
  queue_.release(now, [&](Queued& one, bool has_waited) {
    if (has_waited && is_abandoned(one)) return false;
    payloads.push_back(propose(one, std::move(one.write.command)));
    return true;
  });
  return payloads;
}

raft::SharedBytes ProposedWrites::propose(Queued& queued, std::string command) const {
  if (queued.write.has_term) set_term(command, term_);
  queued.term = term_;
  queued.payload = std::make_shared<const std::string>(std::move(command));
  return queued.payload;
}

void ProposedWrites::enter(raft::Term term, bool is_leader_known, Time now) {
  term_ = std::max(term_, term);
  is_leader_known_ = is_leader_known;
  queue_.set_paused(!is_leader_known, now);
}

void ProposedWrites::applied_entry_of(raft::Term term) {
  if (std::exchange(applied_term_, term) == term) return;
  term_ = std::max(term_, term);
  may_have_lost_ = true;
}

void ProposedWrites::forget_proposed() {
  queue_.review([](const Queued&) { return false; });
}

}  // namespace kv
