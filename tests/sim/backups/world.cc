#include "tests/sim/backups/world.h"

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <utility>

#include "libkv/backup/remote_plan.h"
#include "libraft/base/timestamp.h"

namespace sim::backups {

using namespace kv::backup;

std::uint64_t Cluster::index_at(Time time) const {
  return static_cast<std::uint64_t>(std::ranges::lower_bound(log, time, {}, &Write::acknowledged) -
                                    log.begin());
}

History File::history() const {
  return is_backup() ? history_of(listed.backups.front()) : history_of(listed.pieces.front());
}

History Folder::current(std::uint64_t cluster) const {
  return {cluster, set_aside.contains(cluster) ? set_aside.at(cluster) + 1 : 1};
}

std::uint64_t Folder::bytes() const {
  std::uint64_t sum = 0;
  for (const auto& [path, file] : files)
    sum += file.is_backup() ? kBackupBytes : file.writes.size() * kEntryBytes;
  return sum;
}

void World::write(Cluster& cluster) {
  Write* const last = cluster.log.empty() ? nullptr : cluster.log.back();
  const raft::Entry entry{
      .index = raft::Index(cluster.log.size() + 1),
      .term = raft::Term(cluster.term),
      .payload = std::make_shared<const std::string>(std::to_string(writes.size())),
      .time = std::max(now() + cluster.leader_ahead, last == nullptr ? 0 : last->mark.time.value())};
  if (last != nullptr) last->superseded = std::min(last->superseded, now());
  writes.push_back({.entry = entry, .mark = mark_of(entry), .parent = last, .acknowledged = now()});
  cluster.log.push_back(&writes.back());
  event("cluster " + std::to_string(cluster.id), "writes", std::to_string(cluster.log.size()));
}

File& World::store(const std::string& name, std::uint64_t bytes, std::vector<const Write*> content) {
  ++changes;
  return remote[name] = {.listed = parse_listing(std::to_string(bytes) + " " + name),
                         .writes = std::move(content),
                         .state = {.bytes = bytes},
                         .created = now()};
}

std::uint64_t World::remote_bytes() const {
  std::uint64_t sum = 0;
  for (const auto& [name, file] : remote) sum += file.state.bytes;
  return sum;
}

void World::begin_episode(Time pause) {
  listed_by_all = std::exchange(last_episode_ended, now());
  just_lost.clear();
  deleted_backups.clear();
  scheduler.skip(pause);
}

void World::event(const std::string& who, const std::string& kind, const std::string& detail) {
  static const bool traces = std::getenv("KVD_SIM_TRACE") != nullptr;
  ++counts[kind];
  if (traces)
    std::cout << raft::format_timestamp(now()) << ' ' << who << ' ' << kind << ' ' << detail << '\n';
}

Time World::excused_until(bool is_remote) const {
  // kvsnap(1): a listing counts for five minutes, and what it proves for MAX_LOSS.
  constexpr Time kIfSlow = 6 * kMinute;
  return surprised + (is_remote && slow_until + kIfSlow > surprised ? kIfSlow : kMinute + kSecond);
}

void World::fail(const std::string& reason) {
  if (failure.empty()) failure = raft::format_timestamp(now()) + ": " + reason;
}

Catalog read_folder(const World& world, const Machine& machine,
                    const std::function<bool(const std::string&, const File&)>& sees_damage) {
  Catalog catalog{.now = kv::backup::Time(world.clock(machine))};
  for (const auto& [path, file] : machine.folder.files) {
    if (file.is_backup()) {
      catalog.backups.push_back(file.listed.backups.front());
      continue;
    }
    Piece piece = file.listed.pieces.front();
    if ((!sees_damage || sees_damage(path, file)) && file.damaged_until != 0) {
      catalog.damage.push_back(path);
      piece.first = raft::Index(file.damaged_until + 1);
    }
    if (piece.first <= piece.last.index) catalog.pieces.push_back(std::move(piece));
  }
  for (const auto& [name, one] : machine.folder.confirmations) catalog.confirmations.push_back(one);
  for (const auto& [name, one] : machine.folder.clock_faults) catalog.clock_faults.push_back(one);
  return catalog;
}

Catalog list_remote(const World& world, Time now, Time created) {
  Catalog all{.is_remote = true, .now = kv::backup::Time(now)};
  const auto add = [](auto& to, const auto& from) { std::ranges::copy(from, std::back_inserter(to)); };
  for (const auto& [name, file] : world.remote) {
    if (file.created > created) continue;
    add(all.backups, file.listed.backups);
    add(all.pieces, file.listed.pieces);
    add(all.unfinished, file.listed.unfinished);
    add(all.unreadable, file.listed.unreadable);
    add(all.key_markers, file.listed.key_markers);
    add(all.end_markers, file.listed.end_markers);
    add(all.keep_markers, file.listed.keep_markers);
  }
  return all;
}

}  // namespace sim::backups
