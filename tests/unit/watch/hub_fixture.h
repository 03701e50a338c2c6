// A hub, and a history in memory that replaces the disk.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "libkv/watch/hub.h"
#include "tests/unit/watch/changes.h"
#include "tests/unit/watch/recorder.h"

namespace kv {

class HubTest : public ::testing::Test {
 protected:
  using Calls = std::vector<std::string>;
  using Clock = Hub::Clock;

  /// The store is at revision 1 until changes are applied.
  Hub& hub() {
    if (!hub_) hub_ = std::make_unique<Hub>(options_, revision_, -1);
    return *hub_;
  }
  std::shared_ptr<Recorder> open(Hub::StreamId id, bool needs_leader = false) {
    auto sink = std::make_shared<Recorder>();
    hub().open(id, sink, {.needs_leader = needs_leader});
    return sink;
  }
  void apply(std::vector<Change> changes, Collect how = Collect::kWithPrevious) {
    for (const Change& change : changes) history_.push_back(change);
    if (!changes.empty()) revision_ = changes.back().revision.main;
    if (how == Collect::kNothing) changes.clear();
    hub().applied({.revision = revision_, .collected = {how, std::move(changes)}});
  }
  void put(const std::string& key, Collect how = Collect::kWithPrevious) {
    apply({put_at(revision_ + 1, key)}, how);
  }
  /// The history is deleted at once.
  void compact(std::int64_t revision) {
    compacted_ = revision;
    hub().compacted(revision);
    hub().lose_compacted_history();
  }
  /// The history is deleted when the hub has read what it needs.
  void compact_patiently(std::int64_t revision) {
    hub().compacted(revision);
    settle();
    EXPECT_FALSE(hub().needs_compacted_history());
    compact(revision);
  }
  /// Passes to the hub what a read from disk would return.
  void answer(const ChangesOp& op) {
    if (op.from < compacted_) {
      return hub().complete_read(
          std::unexpected(ReadFault{.refused = KvError::kCompacted, .storage_error = std::nullopt}));
    }
    ChangesResult result{.changes = {}, .next = op.to + 1};
    std::size_t revisions = 0;
    std::size_t bytes = 0;
    for (const Change& change : history_) {
      const std::int64_t main = change.revision.main;
      if (change.revision < Revision{op.from, op.from_sub} || main > op.to) continue;
      if (main == op.from && bytes >= op.part_bytes_max) {
        result.next = main;
        result.next_sub = change.revision.sub;
        break;
      }
      bytes += change.bytes();
      if (result.changes.empty() || result.changes.back().revision.main != main) {
        if (++revisions > op.revisions_max) {
          result.next = main;
          break;
        }
      }
      result.changes.push_back(change);
    }
    hub().complete_read(std::move(result));
  }
  /// Runs the hub until there is nothing left to do.
  void settle() {
    for (;;) {
      while (hub().sync_watchers()) {
      }
      const auto op = hub().take_read();
      if (!op) return;
      answer(*op);
    }
  }
  void tick(std::chrono::milliseconds later = std::chrono::milliseconds(10), bool has_leader = true) {
    now_ += later;
    hub().tick(now_, has_leader);
  }

  HubOptions options_;
  std::int64_t revision_ = 1;
  std::int64_t compacted_ = -1;
  Clock::time_point now_{std::chrono::hours(1)};
  std::vector<Change> history_;
  std::unique_ptr<Hub> hub_;
};

}  // namespace kv
