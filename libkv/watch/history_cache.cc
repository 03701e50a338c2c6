#include "libkv/watch/history_cache.h"

#include <iterator>
#include <utility>

#include "libraft/base/check.h"

namespace kv {

void RecentRevisions::restart(std::int64_t next) {
  revisions_.clear();
  bytes_ = 0;
  next_ = next;
  first_with_previous_ = next;
}

const RevisionEvents& RecentRevisions::push(RevisionEvents revision, bool with_previous) {
  RAFT_CHECK(revision.revision == next_);
  ++next_;
  if (!with_previous) first_with_previous_ = next_;
  bytes_ += revision.bytes;
  revisions_.push_back(std::move(revision));
  return revisions_.back();
}

void RecentRevisions::trim() {
  while (bytes_ > bytes_max_) {
    bytes_ -= revisions_.front().bytes;
    revisions_.pop_front();
  }
}

std::size_t HistorySlice::bytes() const {
  std::size_t bytes = sizeof(HistorySlice);
  for (const RevisionEvents& revision : revisions) bytes += revision.bytes;
  return bytes;
}

void HistoryCache::clear() {
  slices_.clear();
  by_to_.clear();
  bytes_ = 0;
}

const HistorySlice& HistoryCache::add(HistorySlice slice) {
  RAFT_CHECK(slice.from <= slice.to);
  for (auto at = by_to_.lower_bound(slice.from); at != by_to_.end() && at->second->from <= slice.to;) {
    drop((at++)->second);
  }
  bytes_ += slice.bytes();
  slices_.push_back(std::move(slice));
  by_to_.emplace(slices_.back().to, std::prev(slices_.end()));
  return slices_.back();
}

void HistoryCache::trim() {
  while (bytes_ > bytes_max_) drop(slices_.begin());
}

void HistoryCache::drop(Slices::iterator slice) {
  bytes_ -= slice->bytes();
  by_to_.erase(slice->to);
  slices_.erase(slice);
}

const HistorySlice* HistoryCache::find(std::int64_t revision, bool with_previous) const {
  const auto at = by_to_.lower_bound(revision);
  if (at == by_to_.end() || at->second->from > revision) return nullptr;
  return with_previous && !at->second->with_previous ? nullptr : &*at->second;
}

std::optional<std::int64_t> HistoryCache::next_after(std::int64_t revision) const {
  auto at = by_to_.upper_bound(revision);
  if (at != by_to_.end() && at->second->from <= revision) ++at;
  return at == by_to_.end() ? std::nullopt : std::optional(at->second->from);
}

}  // namespace kv
