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

raft::SharedBytes ProposedWrites::add(std::uint64_t number, std::string command, Time deadline) {
  raft::SharedBytes payload = payload_for(term_, std::move(command));
  if (bytes_ + payload->size() <= kBytesMax) {
    bytes_ += payload->size();
    writes_.emplace_hint(writes_.end(), number,
                         Write{.term = term_, .payload = payload, .deadline = deadline});
  }
  return payload;
}

void ProposedWrites::take(Writes::iterator write) {
  if (write == writes_.end()) return;
  bytes_ -= write->second.payload->size();
  writes_.erase(write);
}

std::vector<raft::SharedBytes> ProposedWrites::applied_entry_of(raft::Term term) {
  std::vector<raft::SharedBytes> lost;
  if (std::exchange(applied_term_, term) == term) return lost;
  enter(term);
  for (auto& [number, write] : writes_) {
    if (write.term >= term) continue;
    write.term = term_;
    write.payload = payload_for(term_, *write.payload);
    lost.push_back(write.payload);
  }
  return lost;
}

void ProposedWrites::forget_all() {
  writes_.clear();
  bytes_ = 0;
}

void ProposedWrites::expire(Time now) {
  while (!writes_.empty() && writes_.begin()->second.deadline <= now) take(writes_.begin());
}

}  // namespace kv
