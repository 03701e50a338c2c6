#include "libkv/mvcc/index/history.h"

#include <algorithm>

#include "libraft/base/check.h"

namespace kv {
namespace {

constexpr std::uint32_t kFirstChunk = 4;
constexpr std::uint32_t kDoubledChunkMax = 256;

/// Most keys have few versions, and some have millions. Each chunk is larger than the one before by a factor,
/// so that a search visits O(log n) chunks. Large ones grow by only a quarter, to leave less memory unused.
std::uint32_t capacity_after(const HistoryChunk* older) {
  if (older == nullptr) return kFirstChunk;
  return older->capacity + (older->capacity < kDoubledChunkMax ? older->capacity : older->capacity / 4);
}

OldVersion newest_of(const Entry& entry) {
  return {.main = entry.main, .sub = entry.sub, .size = entry.size, .deleted = entry.deleted};
}

void append(Entry& entry, const OldVersion& version, Epoch epoch) {
  if (entry.history == nullptr || entry.history_count == entry.history->capacity) {
    entry.history = NodePool::make_chunk(epoch, entry.history, capacity_after(entry.history));
    entry.history_count = 0;
  }
  entry.history->versions[entry.history_count++] = version;
}

/// Calls `visit` with each chunk and the number of its versions, newest chunk first, until it returns true.
template <class Visit>
void for_each_chunk(const Entry& entry, Visit visit) {
  std::uint32_t count = entry.history_count;
  for (HistoryChunk* chunk = entry.history; chunk != nullptr; chunk = chunk->older) {
    if (visit(*chunk, count)) return;
    count =
        chunk->older == nullptr ? 0 : chunk->older->capacity;  // only the newest chunk can be partly filled
  }
}

}  // namespace

void push_history(Entry& entry, Epoch epoch) {
  append(entry, newest_of(entry), epoch);
}

std::optional<OldVersion> version_at(const Entry& entry, std::int64_t main) {
  if (entry.main <= main) return newest_of(entry);
  std::optional<OldVersion> found;
  for_each_chunk(entry, [&](const HistoryChunk& chunk, std::uint32_t count) {
    const OldVersion* const first = chunk.versions.get();
    if (first->main > main) return false;
    const auto* const after = std::ranges::upper_bound(first, first + count, main, {}, &OldVersion::main);
    found = *(after - 1);
    return true;
  });
  return found;
}

std::vector<OldVersion> all_versions(const Entry& entry) {
  std::vector<OldVersion> versions{newest_of(entry)};
  for_each_chunk(entry, [&](const HistoryChunk& chunk, std::uint32_t count) {
    for (std::uint32_t i = count; i > 0; --i) versions.push_back(chunk.versions[i - 1]);
    return false;
  });
  std::reverse(versions.begin(), versions.end());
  return versions;
}

std::size_t count_removable(const std::vector<OldVersion>& versions, std::int64_t compacted) {
  const auto above = std::ranges::upper_bound(versions, compacted, {}, &OldVersion::main);
  if (above == versions.begin()) return 0;
  const OldVersion& kept = *(above - 1);
  const auto before_kept = static_cast<std::size_t>(above - versions.begin()) - 1;
  return kept.deleted != 0 && kept.main < compacted ? before_kept + 1 : before_kept;
}

void keep_newest_history(Entry& entry, std::size_t keep, Epoch epoch, std::vector<Retired>& retired) {
  const std::vector<OldVersion> versions = all_versions(entry);
  RAFT_CHECK(keep < versions.size());
  for_each_chunk(entry, [&](HistoryChunk& chunk, std::uint32_t) {
    retired.push_back({.node = nullptr, .chunk = &chunk});
    return false;
  });
  entry.history = nullptr;
  entry.history_count = 0;
  for (std::size_t i = versions.size() - 1 - keep; i + 1 < versions.size(); ++i)
    append(entry, versions[i], epoch);
}

}  // namespace kv
