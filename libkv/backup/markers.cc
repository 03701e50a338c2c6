#include "libkv/backup/markers.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "libkv/backup/remote_plan.h"

namespace kv::backup {
namespace {

/// Returns the highest index in the names of the files, for each key.
std::map<KeyId, raft::Index> last_entries(const Catalog& files) {
  std::map<KeyId, raft::Index> last;
  for (const Backup& one : files.backups) last[one.key] = std::max(last[one.key], one.index);
  for (const Piece& one : files.pieces) last[one.key] = std::max(last[one.key], one.last.index);
  return last;
}

raft::Index last_entry(const Catalog& files) {
  raft::Index last;
  for (const auto& [key, index] : last_entries(files)) last = std::max(last, index);
  return last;
}

const KeyMarker* newest_key_marker(const Catalog& remote, const History& history) {
  const KeyMarker* newest = nullptr;
  for (const KeyMarker& one : remote.key_markers) {
    if (history_of(one) == history &&
        (newest == nullptr || std::tie(one.number, one.path) > std::tie(newest->number, newest->path)))
      newest = &one;
  }
  return newest;
}

}  // namespace

std::set<KeyId> current_keys(const Catalog& remote, const History& history) {
  const Catalog files = part_of(remote, history.cluster, history.branch);
  std::map<KeyId, raft::Index> by_key = last_entries(files);
  const raft::Index last = last_entry(files);
  // An uploader may have gone on with another key, without writing a marker.
  const KeyMarker* const marker = newest_key_marker(remote, history);
  if (marker != nullptr && std::max(marker->index, by_key[marker->key]) >= last) return {marker->key};
  std::set<KeyId> keys;
  for (const auto& [key, index] : by_key) {
    if (index == last) keys.insert(key);
  }
  // A key does not have to prove anything for copies of the same entries that are plain or have short names.
  for (const KeyId weaker : {kNoKey, kUnnamedKey}) {
    if (keys.size() > 1) keys.erase(weaker);
  }
  return keys;
}

bool lacks_end_marker(const Catalog& remote, const EndMarker& end) {
  const auto period = newest_period(remote, history_of(end));
  return period && period->until <= end.time &&
         std::ranges::none_of(remote.end_markers, [&](const EndMarker& one) {
           return history_of(one) == history_of(end) && period->until <= one.time;
         });
}

MarkerPlan plan_markers(const Catalog& remote, const History& history, KeyId key) {
  MarkerPlan plan;
  const KeyMarker* const newest = newest_key_marker(remote, history);
  for (const KeyMarker& one : remote.key_markers) {
    if (history_of(one) == history && &one != newest) plan.obsolete.push_back(one.path);
  }
  const Catalog files = part_of(remote, history.cluster, history.branch);
  const auto is_own = [key](const auto& one) { return one.first == key || one.first == kUnnamedKey; };
  if (newest == nullptr ? std::ranges::all_of(last_entries(files), is_own) : newest->key == key) return plan;
  plan.key = {.cluster = history.cluster,
              .branch = history.branch,
              .number = newest == nullptr ? 1 : newest->number + 1,
              .key = key,
              .index = last_entry(files),
              .path = {}};
  return plan;
}

}  // namespace kv::backup
