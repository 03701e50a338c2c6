#include "libkv/server/requests/proposed_writes.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "libkv/machine/command.h"

namespace kv {
namespace {

raft::SharedBytes payload_for(raft::Term term, std::string command) {
  set_term(command, term);
  return std::make_shared<const std::string>(std::move(command));
}

}  // namespace

void ProposedWrites::enter(raft::Term term) {
  term_ = std::max(term_, term);
}

raft::SharedBytes ProposedWrites::add(std::uint64_t number, std::string command, Time deadline,
                                      std::function<bool()> is_abandoned) {
  raft::SharedBytes payload = payload_for(term_, std::move(command));
  if (bytes_ + payload->size() > kBytesMax) return payload;
  bytes_ += payload->size();
  writes_.emplace_hint(writes_.end(), number,
                       Write{.term = is_leader_known_ ? std::optional(term_) : std::nullopt,
                             .payload = payload,
                             .deadline = deadline,
                             .is_abandoned = std::move(is_abandoned)});
  return is_leader_known_ ? payload : nullptr;
}

std::vector<raft::SharedBytes> ProposedWrites::set_leader_known(bool known) {
  is_leader_known_ = known;
  return propose_due();
}

void ProposedWrites::take(Writes::iterator write) {
  if (write == writes_.end()) return;
  bytes_ -= write->second.payload->size();
  writes_.erase(write);
}

std::vector<raft::SharedBytes> ProposedWrites::applied_entry_of(raft::Term term) {
  if (std::exchange(applied_term_, term) == term) return {};
  enter(term);
  return propose_due();
}

/// Returns the writes that wait for a leader or were lost, if there is a leader.
std::vector<raft::SharedBytes> ProposedWrites::propose_due() {
  std::vector<raft::SharedBytes> payloads;
  for (auto next = writes_.begin(); is_leader_known_ && next != writes_.end();) {
    const auto current = next++;
    Write& write = current->second;
    if (write.term >= applied_term_) continue;
    if (write.is_abandoned && write.is_abandoned()) {
      take(current);
      continue;
    }
    repeated_ += write.term ? 1 : 0;
    write.term = term_;
    write.payload = payload_for(term_, *write.payload);
    payloads.push_back(write.payload);
  }
  return payloads;
}

void ProposedWrites::forget_all() {
  writes_.clear();
  bytes_ = 0;
}

void ProposedWrites::expire(Time now) {
  while (!writes_.empty() && writes_.begin()->second.deadline <= now) take(writes_.begin());
}

}  // namespace kv
