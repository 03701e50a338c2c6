#include "libraft/node/pending_reads.h"

namespace raft {

void PendingReads::add(const std::vector<std::uint64_t>& tickets) {
  for (const std::uint64_t ticket : tickets) waiting_.push_back({ticket, requests_});
  while (waiting_.size() > waiting_max_) waiting_.pop_front();
  if (!tickets.empty()) is_due_ = true;
}

void PendingReads::tick() {
  if (++ticks_ >= retry_ticks_) is_due_ = true;
}

std::optional<std::uint64_t> PendingReads::begin_request(bool leader_known) {
  if (!is_due_ || waiting_.empty() || !leader_known) return std::nullopt;
  is_due_ = false;
  ticks_ = 0;
  return first_id_ + requests_++;
}

std::vector<std::uint64_t> PendingReads::complete(std::uint64_t id) {
  std::vector<std::uint64_t> tickets;
  const std::uint64_t request = id - first_id_;
  if (request >= requests_) return tickets;
  for (; !waiting_.empty() && waiting_.front().first_request <= request; waiting_.pop_front())
    tickets.push_back(waiting_.front().ticket);
  return tickets;
}

}  // namespace raft
