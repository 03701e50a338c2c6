#include "libkv/backup/markers.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "libkv/backup/remote_plan.h"

namespace kv::backup {
namespace {

/// The highest index and time in the names of some files.
struct Extent {
  std::uint64_t index = 0;
  std::uint64_t time = 0;

  void add(std::uint64_t file_index, std::uint64_t file_time) {
    index = std::max(index, file_index);
    time = std::max(time, file_time);
  }
};

Extent extent_of(const Catalog& files) {
  Extent extent;
  for (const Backup& one : files.backups) extent.add(one.index, one.time);
  for (const Piece& one : files.pieces) extent.add(one.last.index, one.time);
  return extent;
}

std::map<std::uint64_t, Extent> extents_by_key(const Catalog& files) {
  std::map<std::uint64_t, Extent> extents;
  for (const Backup& one : files.backups) extents[one.key].add(one.index, one.time);
  for (const Piece& one : files.pieces) extents[one.key].add(one.last.index, one.time);
  return extents;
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

void plan_key_marker(const Catalog& remote, const History& history, std::uint64_t key, MarkerPlan& plan) {
  const KeyMarker* const newest = newest_key_marker(remote, history);
  for (const KeyMarker& one : remote.key_markers) {
    if (history_of(one) == history && &one != newest) plan.obsolete.push_back(one.path);
  }
  const Catalog files = part_of(remote, history.cluster, history.branch);
  const auto is_own = [key](const auto& one) { return one.first == key || one.first == 0; };
  if (newest == nullptr ? std::ranges::all_of(extents_by_key(files), is_own) : newest->key == key) return;
  plan.key = {.cluster = history.cluster,
              .branch = history.branch,
              .number = newest == nullptr ? 1 : newest->number + 1,
              .key = key,
              .index = extent_of(files).index,
              .path = {}};
}

void plan_fence(const Catalog& remote, const History& history, MarkerPlan& plan) {
  Catalog visible{.backups = remote.backups, .pieces = remote.pieces};
  std::erase_if(visible.backups, [](const Backup& one) { return !has_short_name(one.path); });
  std::erase_if(visible.pieces, [](const Piece& one) { return !has_short_name(one.path); });
  const std::uint64_t time = extent_of(visible).time;
  bool has_fence = false;
  for (const Piece& one : remote.fences) {
    const bool works = !visible.backups.empty() && one.time >= time;
    if (!works) plan.obsolete.push_back(one.path);
    has_fence = has_fence || works;
  }
  if (visible.backups.empty()) return;
  const Catalog files = part_of(remote, history.cluster, history.branch);
  const Catalog seen = part_of(visible, history.cluster, history.branch);
  const std::uint64_t reached = newest_period(seen, history).value_or(Period()).last;
  if (extent_of(files).index <= reached) return;
  const std::uint64_t last = last_mark(files.pieces).index;
  if (reached != 0 && last > reached && extent_of(seen).index == reached) plan.entry = last;
  // Release 0.2 sees the fence too, and must find something newer.
  if (!has_fence && extent_of(files).time > time)
    plan.fence = {.cluster = kFenceCluster, .first = 1, .last = {.index = 1}, .time = time};
}

}  // namespace

std::set<std::uint64_t> current_keys(const Catalog& remote, const History& history) {
  const Catalog files = part_of(remote, history.cluster, history.branch);
  std::map<std::uint64_t, Extent> extents = extents_by_key(files);
  const std::uint64_t last = extent_of(files).index;
  // After a rollback, an uploader that writes no markers may have gone on with another key.
  const KeyMarker* const marker = newest_key_marker(remote, history);
  if (marker != nullptr && std::max(marker->index, extents[marker->key].index) >= last) return {marker->key};
  std::set<std::uint64_t> keys;
  for (const auto& [key, extent] : extents) {
    if (extent.index == last) keys.insert(key);
  }
  // A key does not have to prove anything for copies of the same entries that are plain or have short names.
  for (const std::uint64_t weaker : {kNoKey, std::uint64_t{0}}) {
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

MarkerPlan plan_markers(const Catalog& remote, const History& history, std::uint64_t key) {
  MarkerPlan plan;
  plan_key_marker(remote, history, key, plan);
  plan_fence(remote, history, plan);
  return plan;
}

}  // namespace kv::backup
