#include "libraft/core/progress.h"

#include <algorithm>

#include "libraft/base/check.h"

namespace raft {

bool Progress::may_send(const CoreOptions& options) const {
  if (reading_log) return false;
  if (const auto* const replicate = std::get_if<Replicate>(&state_)) {
    return replicate->inflight.size() < options.inflight_messages_max &&
           replicate->inflight_bytes < options.inflight_bytes_max;
  }
  const auto* const probe = std::get_if<Probe>(&state_);
  return probe != nullptr && !probe->is_unanswered;
}

void Progress::skip_probing() {
  const auto* const probe = std::get_if<Probe>(&state_);
  RAFT_CHECK(probe != nullptr && !probe->is_unanswered && !probe->entries_sent_at);
  state_.emplace<Replicate>();
}

void Progress::on_entries_sent(Index last, std::size_t bytes) {
  RAFT_CHECK(last >= next_ && !awaits_snapshot());
  if (auto* const replicate = std::get_if<Replicate>(&state_)) {
    next_ = last.next();
    replicate->inflight.push_back({last, bytes});
    replicate->inflight_bytes += bytes;
  } else {
    state_ = Probe{.is_unanswered = true, .entries_sent_at = next_};
  }
  check_invariants();
}

void Progress::on_probe_sent() {
  RAFT_CHECK(!awaits_snapshot());
  if (auto* const probe = std::get_if<Probe>(&state_)) probe->is_unanswered = true;
}

void Progress::on_heartbeat_response() {
  if (auto* const probe = std::get_if<Probe>(&state_)) probe->is_unanswered = false;
}

bool Progress::on_accepted(Index match) {
  if (awaits_snapshot()) return false;  // an outdated response: the snapshot decides how to continue
  if (auto* const replicate = std::get_if<Replicate>(&state_)) {
    auto& [inflight, inflight_bytes] = *replicate;
    for (; !inflight.empty() && inflight.front().last <= match; inflight.pop_front())
      inflight_bytes -= inflight.front().bytes;
  } else if (match.next() >= next_) {
    state_.emplace<Replicate>();
  }
  const bool has_advanced = match > match_;
  match_ = std::max(match_, match);
  next_ = std::max(next_, match.next());
  check_invariants();
  return has_advanced;
}

bool Progress::on_rejected(Index rejected_previous, Index retry_next) {
  if (awaits_snapshot() || rejected_previous <= match_) return false;
  const bool is_awaited =
      is_replicating() ? rejected_previous < next_ : rejected_previous == next_.previous();
  if (is_awaited) probe_at(std::max(match_.next(), std::min(retry_next, rejected_previous)));
  return is_awaited;
}

void Progress::on_acknowledged_entries_lost(Index retry_next) {
  match_ = Index();
  probe_at(retry_next);
}

void Progress::begin_snapshot() {
  RAFT_CHECK(!awaits_snapshot());
  state_ = Snapshot();
}

void Progress::end_snapshot(std::optional<Index> match) {
  if (!awaits_snapshot()) return;
  state_ = Probe{.is_unanswered = !match, .entries_sent_at = std::nullopt};
  if (match) on_accepted(*match);
}

void Progress::probe_at(Index next) {
  RAFT_CHECK(!awaits_snapshot());
  if (is_replicating()) state_ = Probe();
  std::get<Probe>(state_).is_unanswered = false;
  next_ = next;
  check_invariants();
}

void Progress::check_invariants() const {
  RAFT_CHECK(match_ < next_ && rounds.promised <= rounds.confirmed);
  const auto* const replicate = std::get_if<Replicate>(&state_);
  if (replicate == nullptr) return;
  const auto& [inflight, inflight_bytes] = *replicate;
  RAFT_CHECK(inflight.empty() ? inflight_bytes == 0
                              : inflight.front().last > match_ && inflight.back().last.next() == next_);
}

}  // namespace raft
