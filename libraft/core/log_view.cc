#include "libraft/core/log_view.h"

#include <algorithm>
#include <utility>

#include "libraft/base/check.h"

namespace raft {
namespace {

/// The memory that an entry uses. It includes a fixed part, so that empty entries are removed from memory as
/// well.
std::size_t cost(const Entry& entry) {
  return entry.bytes().size() + sizeof(Entry);
}

}  // namespace

LogView::LogView(EntryId base, Index last, std::vector<TermRun> runs)
    : base_(base), last_(last), runs_(std::move(runs)) {
  RAFT_CHECK(base_.index <= last_);
  RAFT_CHECK(runs_.empty() == (base_.index == last_));
  RAFT_CHECK(runs_.empty() || runs_.front().first == base_.index.next());
}

EntryId LogView::last() const {
  return runs_.empty() ? base_ : EntryId{last_, runs_.back().term};
}

std::optional<Term> LogView::term_at(Index index) const {
  if (index == base_.index) return base_.term;
  if (index < base_.index || index > last_) return std::nullopt;
  auto after = std::ranges::upper_bound(runs_, index, {}, &TermRun::first);
  return std::prev(after)->term;
}

bool LogView::matches(EntryId id) const {
  return id == EntryId{} || term_at(id.index) == std::optional<Term>(id.term);
}

EntryId LogView::newest_at_most(Index index, Term term) const {
  Index candidate = std::min(index, last_);
  for (auto run = runs_.rbegin(); run != runs_.rend(); ++run) {
    if (run->term <= term && run->first <= candidate) return {candidate, run->term};
    candidate = std::min(candidate, run->first.previous());
  }
  return base_;
}

void LogView::append(const Entry& entry) {
  RAFT_CHECK(entry.index == last_.next());
  RAFT_CHECK(entry.term >= last().term);
  if (runs_.empty() || runs_.back().term != entry.term) runs_.push_back({entry.index, entry.term});
  last_ = entry.index;
  cache_bytes_ += cost(entry);
  cache_.push_back(entry);
}

void LogView::truncate_from(Index first) {
  RAFT_CHECK(first > base_.index);
  if (first > last_) return;
  while (!cache_.empty() && cache_.back().index >= first) {
    cache_bytes_ -= cost(cache_.back());
    cache_.pop_back();
  }
  while (!runs_.empty() && runs_.back().first >= first) runs_.pop_back();
  last_ = first.previous();
}

void LogView::compact_to(Index upto) {
  const auto term = term_at(upto);
  RAFT_CHECK(term.has_value());
  base_ = {upto, *term};
  while (!runs_.empty() && (runs_.size() > 1 ? runs_[1].first.previous() : last_) <= upto) {
    runs_.erase(runs_.begin());
  }
  if (!runs_.empty()) runs_.front().first = std::max(runs_.front().first, upto.next());
  while (!cache_.empty() && cache_.front().index <= upto) drop_oldest();
}

void LogView::drop_oldest() {
  cache_bytes_ -= cost(cache_.front());
  cache_.pop_front();
}

std::optional<std::vector<Entry>> LogView::cached(Index first, Index last, std::size_t bytes_max) const {
  RAFT_CHECK(first <= last && last <= last_);
  if (cache_.empty() || first < cache_.front().index) return std::nullopt;
  const auto begin = cache_.begin() + static_cast<std::ptrdiff_t>(first - cache_.front().index);
  auto end = begin + 1;
  for (std::size_t bytes = begin->bytes().size(), left = last - first; left > 0; --left, ++end) {
    bytes += end->bytes().size();
    if (bytes > bytes_max) break;
  }
  return std::vector<Entry>(begin, end);
}

void LogView::trim_cache(Index keep_after, std::size_t bytes_max) {
  while (cache_bytes_ > bytes_max && !cache_.empty() && cache_.front().index <= keep_after) {
    drop_oldest();
  }
}

ConfigurationLog::ConfigurationLog(std::vector<Configuration> found) {
  if (!found.empty()) known_ = std::move(found);
  RAFT_CHECK(std::ranges::is_sorted(known_, {}, &Configuration::index));
}

const Configuration& ConfigurationLog::at(Index index) const {
  const auto after =
      std::ranges::upper_bound(known_.begin() + 1, known_.end(), index, {}, &Configuration::index);
  return *std::prev(after);
}

void ConfigurationLog::append(Configuration configuration) {
  RAFT_CHECK(configuration.index > known_.back().index);
  known_.push_back(std::move(configuration));
}

void ConfigurationLog::truncate_from(Index first) {
  while (known_.size() > 1 && known_.back().index >= first) known_.pop_back();
}

void ConfigurationLog::add_committed(Configuration configuration) {
  const bool is_next = known_.size() == 1 || configuration.index < known_[1].index;
  if (is_next && configuration.index >= known_.front().index) known_.front() = std::move(configuration);
}

void ConfigurationLog::commit_to(Index index) {
  while (known_.size() > 1 && known_[1].index <= index) known_.erase(known_.begin());
}

}  // namespace raft
