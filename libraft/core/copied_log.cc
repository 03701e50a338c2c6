#include "libraft/core/copied_log.h"

#include <algorithm>
#include <tuple>

namespace raft {

bool is_log_up_to_date(EntryId candidate, EntryId own) {
  return std::tie(candidate.term, candidate.index) >= std::tie(own.term, own.index);
}

void CopiedLog::on_vote_request(NodeId from, const RequestVote& request) {
  if (heard_.size() < kStoredEntriesMax && !is_in(heard_, from)) heard_.push_back(from);
  if (is_log_up_to_date(request.last, newest_)) newest_ = request.last;
  highest_term_ = std::max(highest_term_, request.term);
}

bool CopiedLog::may_elect(const Membership& members, NodeId self, Term term, EntryId last) const {
  const auto is_missing = [&](NodeId id) { return members.is_voter(id) && !is_in(heard_, id); };
  if (members.voters.empty() || std::ranges::any_of(members.peers_of(self), is_missing)) return false;
  return term >= highest_term_ && is_log_up_to_date(last, newest_);
}

bool CopiedLog::has_heard_from(const std::vector<StoredEntry>& voters, NodeId self) const {
  return std::ranges::all_of(
      voters, [&](const StoredEntry& one) { return one.voter == self || is_in(heard_, one.voter); });
}

std::optional<std::uint64_t> CopiedLog::next_read(std::uint64_t tick, std::uint32_t interval) {
  if (tick < next_read_tick_) return std::nullopt;
  next_read_tick_ = tick + interval;
  return first_read_id_ + reads_++;
}

bool CopiedLog::on_read_index(const ReadIndexReply& reply) {
  if (reply.id - first_read_id_ >= reads_) return false;
  needed_ = std::min(needed_.value_or(reply.index), reply.index);
  return true;
}

}  // namespace raft
