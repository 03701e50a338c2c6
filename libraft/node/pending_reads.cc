#include "libraft/node/pending_reads.h"

#include <utility>

namespace raft {

void PendingReads::add(std::vector<std::uint64_t> tickets) {
  if (waiting_.empty()) {
    waiting_ = std::move(tickets);
  } else {
    for (const std::uint64_t ticket : tickets) waiting_.push_back(ticket);
  }
  if (waiting_.size() > waiting_max_) {
    waiting_.erase(waiting_.begin(), waiting_.end() - static_cast<std::ptrdiff_t>(waiting_max_));
  }
}

/// Adds reads that are older than all waiting ones.
void PendingReads::wait_again(std::vector<std::uint64_t> tickets) {
  std::vector<std::uint64_t> newer = std::exchange(waiting_, {});
  add(std::move(tickets));
  add(std::move(newer));
}

void PendingReads::tick() {
  std::vector<std::uint64_t> unanswered;
  for (auto it = requests_.begin(); it != requests_.end();) {
    if (++it->second.ticks < retry_ticks_) {
      ++it;
      continue;
    }
    const std::vector<std::uint64_t>& tickets = it->second.tickets;
    unanswered.insert(unanswered.end(), tickets.begin(), tickets.end());
    it = requests_.erase(it);
  }
  if (!unanswered.empty()) wait_again(std::move(unanswered));
}

std::optional<std::uint64_t> PendingReads::begin_request(bool leader_known) {
  if (waiting_.empty() || !leader_known) return std::nullopt;
  const std::uint64_t id = next_id_++;
  requests_[id].tickets = std::exchange(waiting_, {});
  return id;
}

void PendingReads::retry(std::uint64_t id) {
  wait_again(complete(id));
}

void PendingReads::retry_all() {
  std::vector<std::uint64_t> tickets;
  for (const auto& [id, request] : requests_)
    tickets.insert(tickets.end(), request.tickets.begin(), request.tickets.end());
  requests_.clear();
  wait_again(std::move(tickets));
}

std::vector<std::uint64_t> PendingReads::complete(std::uint64_t id) {
  auto request = requests_.extract(id);
  return request.empty() ? std::vector<std::uint64_t>() : std::move(request.mapped().tickets);
}

}  // namespace raft
