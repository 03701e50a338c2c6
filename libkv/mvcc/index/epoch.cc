#include "libkv/mvcc/index/epoch.h"

#include <algorithm>

#include "libraft/base/check.h"

namespace kv {
EpochList::~EpochList() {
  for (const LiveEpoch& epoch : live_) {
    for (const Retired& item : epoch.replaced) item.free(pool_);
  }
}

EpochPin EpochList::open(Epoch number, std::int64_t compacted, std::vector<Retired> retired) {
  RAFT_CHECK(live_.empty() || live_.back().number < number);
  reassign_or_free(retired, live_.size());
  live_.push_back({.number = number, .compacted = compacted, .pin = {}, .replaced = {}});
  return live_.back().pin;
}

void EpochList::sweep() {
  // The list is in ascending order, so the epochs that were kept so far are the live ones that are older.
  std::size_t kept = 0;
  for (std::size_t i = 0; i < live_.size(); ++i) {
    if (live_[i].pin.released()) {
      reassign_or_free(live_[i].replaced, kept);
      continue;
    }
    if (kept != i) live_[kept] = std::move(live_[i]);
    ++kept;
  }
  live_.erase(live_.begin() + static_cast<std::ptrdiff_t>(kept), live_.end());
}

void EpochList::reassign_or_free(std::vector<Retired>& items, std::size_t at) {
  for (const Retired& item : items) {
    if (at != 0 && live_[at - 1].number >= item.epoch()) {
      live_[at - 1].replaced.push_back(item);
    } else {
      item.free(pool_);
    }
  }
  items.clear();
}

std::int64_t EpochList::oldest_compacted() const {
  RAFT_CHECK(!live_.empty());
  return std::ranges::min_element(live_, {}, &LiveEpoch::compacted)->compacted;
}

std::size_t EpochList::retired_count() const {
  std::size_t count = 0;
  for (const LiveEpoch& epoch : live_) count += epoch.replaced.size();
  return count;
}

}  // namespace kv
