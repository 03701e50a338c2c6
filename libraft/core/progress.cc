#include "libraft/core/progress.h"

#include <algorithm>

#include "libraft/base/check.h"

namespace raft {

bool Progress::may_send(const CoreOptions& options) const {
  if (reading_log || awaits_snapshot_) return false;
  if (probing_) return !probe_unanswered_;
  return inflight_.size() < options.inflight_messages_max && inflight_bytes_ < options.inflight_bytes_max;
}

void Progress::on_entries_sent(Index last, std::size_t bytes) {
  RAFT_CHECK(last >= next_);
  if (probing_) {
    probe_unanswered_ = true;  // next_ changes only when the probe is answered
    probed_at_ = next_;
    return;
  }
  next_ = last.next();
  inflight_.push_back({last, bytes});
  inflight_bytes_ += bytes;
}

bool Progress::on_accepted(Index match) {
  while (!inflight_.empty() && inflight_.front().last <= match) {
    inflight_bytes_ -= inflight_.front().bytes;
    inflight_.pop_front();
  }
  if (awaits_snapshot_) return false;  // an outdated response: the snapshot decides how to continue
  if (probing_ && match.next() >= next_) {
    probing_ = false;
    probed_at_.reset();
    probe_unanswered_ = false;
  }
  const bool has_advanced = match > match_;
  match_ = std::max(match_, match);
  next_ = std::max(next_, match.next());
  return has_advanced;
}

bool Progress::on_rejected(Index rejected_previous, Index retry_next) {
  if (awaits_snapshot_) return false;
  const bool stale = rejected_previous <= match_ || (probing_ && rejected_previous != next_.previous()) ||
                     rejected_previous >= next_;
  if (stale) return false;
  begin_probing();
  next_ = std::max(match_.next(), std::min(retry_next, rejected_previous));
  return true;
}

void Progress::on_acknowledged_entries_lost(Index retry_next) {
  match_ = Index();
  next_ = retry_next;
  begin_probing();
}

void Progress::begin_snapshot() {
  awaits_snapshot_ = true;
  begin_probing();
}

void Progress::end_snapshot(std::optional<Index> match) {
  if (!awaits_snapshot_) return;
  awaits_snapshot_ = false;
  probe_unanswered_ = !match;
  if (match) on_accepted(*match);
}

void Progress::begin_probing() {
  probing_ = true;
  probe_unanswered_ = false;
  inflight_.clear();
  inflight_bytes_ = 0;
}

}  // namespace raft
