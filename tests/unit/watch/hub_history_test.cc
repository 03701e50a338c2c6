// Unsynced watchers: history in memory and on disk, full streams, compaction, and a state that is replaced by
// a snapshot.
#include <gtest/gtest.h>

#include <array>
#include <optional>
#include <utility>

#include "libkv/watch/hub.h"
#include "libraft/base/random.h"
#include "tests/support/heap.h"
#include "tests/unit/watch/hub_fixture.h"

namespace kv {
namespace {

TEST_F(HubTest, RecentEventsAreSentFromMemory) {
  open(9);
  hub().create(9, {.key = "x", .prev_kv = true});  // so that changes are collected
  put("a");
  put("b");
  put("a");
  const auto sink = open(1);
  hub().create(1, {.key = "a", .start_revision = 2});
  while (hub().sync_watchers()) {
  }
  EXPECT_FALSE(hub().take_read());
  put("a");
  EXPECT_EQ(sink->calls, (Calls{"created 0 at 4", "events 0 at 4: +a@2 +a@4", "events 0 at 5: +a@5"}));
}

TEST_F(HubTest, AWatchThatLosesItsPermissionIsToldWhereToResume) {
  for (int i = 0; i < 5; ++i) put("a", Collect::kNothing);
  const auto sink = open(1);
  hub().create(1, {.key = "a", .start_revision = 4});
  sink->denial = "denied";
  hub().check_permissions();
  EXPECT_EQ(sink->calls, (Calls{"created 0 at 6", "canceled 0 denied after 3"}));
}

TEST_F(HubTest, OlderEventsAreReadFromDiskInSlices) {
  options_.limits.slice_revisions_max = 2;
  for (int i = 0; i < 5; ++i) put("a", Collect::kNothing);
  const auto sink = open(1);
  hub().create(1, {.key = "a", .start_revision = 2});
  EXPECT_EQ(hub().counts().behind, 1U);
  settle();
  EXPECT_EQ(hub().counts().behind, 0U);
  put("a");
  EXPECT_EQ(sink->calls, (Calls{"created 0 at 6", "events 0 at 3: +a@2 +a@3", "events 0 at 5: +a@4 +a@5",
                                "events 0 at 6: +a@6", "events 0 at 7: +a@7"}));
}

TEST_F(HubTest, WatchersKeepNoMemoryForTheEventsThatTheyHaveReceived) {
  constexpr std::size_t kWatchers = 100;
  constexpr std::size_t kEvents = 1000;
  options_.limits.stream_bytes_max = options_.limits.streams_bytes_max;
  const auto sink = open(1);
  hub().create(1, {.key = "x"});  // so that changes are collected
  std::vector<Change> changes(kEvents, put_at(2, "a"));
  for (std::size_t i = 0; i < kEvents; ++i) changes[i].revision.sub = static_cast<std::int64_t>(i);
  for (std::size_t i = 0; i < kWatchers; ++i) hub().create(1, {.key = "a"});
  apply(changes);
  for (std::size_t i = 0; i < kWatchers; ++i) hub().create(1, {.key = "a", .start_revision = 2});
  settle();
  EXPECT_EQ(hub().counts().events, 2 * kWatchers * kEvents);
  sink->calls.clear();
  const std::size_t with_watchers = raft::testing::heap_bytes();
  hub().close(1);
  EXPECT_LT(with_watchers - raft::testing::heap_bytes(), kWatchers * kEvents * sizeof(Event*) / 2);
}

class HubWithLargeRevision : public HubTest {
 protected:
  /// Revision 2 deletes a, b and c, which are read one by one.
  void SetUp() override {
    options_.limits.part_bytes_max = 1;
    std::vector<Change> changes;
    for (const char* key : {"a", "b", "c"}) {
      changes.push_back(delete_at(2, key, key_value(key, "v", 1, 1, 1)));
      changes.back().revision.sub = static_cast<std::uint32_t>(changes.size() - 1);
    }
    apply(std::move(changes), Collect::kNothing);
  }
  std::shared_ptr<Recorder> watch(Hub::StreamId id, WatchRequest request) {
    auto sink = open(id);
    request.start_revision = 2;
    hub().create(id, std::move(request));
    sink->calls.clear();
    while (hub().sync_watchers()) {
    }
    return sink;
  }
};

TEST_F(HubWithLargeRevision, ItsEventsAreSentTogetherAlsoToWatchersThatComeWhileItIsRead) {
  const auto plain = watch(1, {.key = "a", .range_end = "c"});
  const auto previous = watch(2, {.key = "b", .prev_kv = true});
  answer(hub().take_read().value());
  const auto late = watch(3, {.key = "a", .range_end = "d"});
  settle();
  EXPECT_EQ(plain->calls, Calls{"events 0 at 2: -a@2 -b@2"});
  EXPECT_EQ(previous->calls, Calls{"events 0 at 2: -b@2(prev)"});
  EXPECT_EQ(late->calls, Calls{"events 0 at 2: -a@2 -b@2 -c@2"});
  EXPECT_EQ(hub().counts().behind, 0U);
}

TEST_F(HubWithLargeRevision, ResponsesKeepItsEventsWithoutACopy) {
  const auto plain = watch(1, {.key = "a", .range_end = "c"});
  const auto previous = watch(2, {.key = "b", .range_end = "d", .prev_kv = true});
  settle();
  EXPECT_EQ(previous->copies, 0);
  EXPECT_EQ(plain->copies, 1) << "of b without its previous value";
  ASSERT_EQ(previous->messages.size(), 2U);
  const std::weak_ptr last = previous->messages.back();
  EXPECT_TRUE(last.lock()->ends_with('v'));
  previous->messages.pop_back();
  EXPECT_TRUE(last.expired());
}

TEST_F(HubWithLargeRevision, ItIsNotCollectedForAPausedWatchBeyondTheLimitOfBacklogs) {
  options_.limits.backlog_bytes_max = 1;
  hub_.reset();
  const auto paused = watch(1, {.key = "a", .range_end = "d"});
  const auto reading = watch(2, {.key = "a", .range_end = "c"});
  paused->queued = options_.limits.stream_bytes_max;
  put("x", Collect::kNothing);
  hub().compacted(3);
  while (hub().sync_watchers()) {
  }
  answer(hub().take_read().value());
  EXPECT_EQ(paused->calls, Calls{"canceled 0 compacted 3"});
  settle();
  EXPECT_EQ(reading->received[0], " a@2 b@2");
}

TEST_F(HubWithLargeRevision, NoPartIsSentIfTheRestIsCompacted) {
  const auto sink = watch(1, {.key = "a", .range_end = "d"});
  answer(hub().take_read().value());
  put("x", Collect::kNothing);
  compact(3);
  settle();
  EXPECT_EQ(sink->calls, Calls{"canceled 0 compacted 3"});
}

/// The watchers are added one after the other, each at an earlier revision, so they cannot share a read.
TEST_F(HubTest, HistoryIsEncodedOnceForWatchersAtDifferentRevisions) {
  options_.limits.slice_revisions_max = 10;
  for (int i = 0; i < 100; ++i) put("a", Collect::kNothing);
  std::vector<std::shared_ptr<Recorder>> sinks;
  for (std::int64_t from = 100; from >= 2; from -= 7) {
    const auto id = static_cast<Hub::StreamId>(from);
    sinks.push_back(open(id));
    hub().create(id, {.key = "a", .start_revision = from});
    settle();
    EXPECT_TRUE(sinks.back()->received[0].starts_with(" a@" + std::to_string(from) + " "))
        << sinks.back()->received[0];
    EXPECT_TRUE(sinks.back()->received[0].ends_with(" a@101")) << sinks.back()->received[0];
  }
  EXPECT_EQ(hub().counts().encoded, 100U);
}

TEST_F(HubTest, HistoryIsReadAgainAfterASnapshotWasInstalled) {
  for (int i = 0; i < 3; ++i) put("a", Collect::kNothing);
  open(1);
  hub().create(1, {.key = "a", .start_revision = 2});
  settle();
  const auto sink = open(2);
  hub().create(2, {.key = "a", .start_revision = 3});
  hub().create(2, {.key = "b", .start_revision = 1});
  while (hub().sync_watchers()) {
  }
  const auto op = hub().take_read();
  ASSERT_TRUE(op);
  history_ = {put_at(2, "a"), put_at(3, "b"), put_at(4, "b")};
  hub().installed(4, -1);
  hub().complete_read(ChangesResult{.changes = {put_at(1, "b")}, .next = op->to + 1});
  const auto late = open(3);
  hub().create(3, {.key = "b", .start_revision = 2});
  settle();
  EXPECT_EQ(late->received[0], " b@3 b@4");
  EXPECT_EQ(sink->received[1], " b@3 b@4");
}

TEST_F(HubTest, BatchThatWasNotCollectedIsReadFromDisk) {
  const auto sink = open(1);
  hub().create(1, {.key = "a"});
  put("a", Collect::kNothing);
  put("a");
  settle();
  EXPECT_EQ(sink->calls, (Calls{"created 0 at 1", "events 0 at 2: +a@2", "events 0 at 3: +a@3"}));
  EXPECT_EQ(hub().counts().encoded, 2U) << "revisions in memory are not read again";
}

TEST_F(HubTest, PreviousValuesThatWereNotCollectedAreReadFromDisk) {
  const auto sink = open(1);
  hub().create(1, {.key = "a", .prev_kv = true});
  hub().create(1, {.key = "a"});
  apply({put_at(2, "a", "v", key_value("a", "u", 1, 1, 1))}, Collect::kChanges);
  EXPECT_EQ(sink->calls.back(), "events 1 at 2: +a@2");
  settle();
  EXPECT_EQ(sink->calls.back(), "events 0 at 2: +a@2(prev)");
}

TEST_F(HubTest, AFullStreamContinuesWhereItStopped) {
  options_.limits.stream_bytes_min = options_.limits.stream_bytes_max = 10;
  const auto slow = open(1);
  const auto fast = open(2);
  hub().create(1, {.key = "a"});
  hub().create(2, {.key = "a"});
  for (int i = 0; i < 3; ++i) {
    put("a");
    fast->queued = 0;
    settle();
  }
  EXPECT_EQ(fast->received[0], " a@2 a@3 a@4");
  EXPECT_EQ(slow->received[0], " a@2");
  EXPECT_EQ(hub().counts().behind, 1U);
  hub().request_progress(1);
  slow->queued = 0;
  tick();
  settle();
  EXPECT_EQ(slow->calls, (Calls{"created 0 at 1", "events 0 at 2: +a@2", "events 0 at 4: +a@3 +a@4"}));
}

TEST_F(HubTest, StartBelowTheCompactedRevisionIsCancelledWithoutEvents) {
  open(9);
  hub().create(9, {.key = "x", .prev_kv = true});
  for (int i = 0; i < 4; ++i) put("a");
  compact(4);
  const auto sink = open(1);
  hub().create(1, {.key = "a", .start_revision = 3});
  hub().create(1, {.key = "a", .start_revision = 4});
  settle();
  EXPECT_EQ(sink->calls, (Calls{"created 0 at 5", "canceled 0 compacted 4", "created 1 at 5",
                                "events 1 at 5: +a@4 +a@5"}));
}

TEST_F(HubTest, AnUnsyncedWatchIsCancelledIfItsNextRevisionIsCompacted) {
  options_.limits.stream_bytes_min = options_.limits.stream_bytes_max = 1;
  options_.limits.recent_bytes_max = 1;
  const auto sink = open(1);
  hub().create(1, {.key = "a"});
  for (int i = 0; i < 4; ++i) put("a");
  compact(3);  // the next revision is 3, which still exists
  EXPECT_EQ(sink->calls.size(), 2U);
  compact(4);
  EXPECT_EQ(sink->calls.back(), "canceled 0 compacted 4");
  EXPECT_EQ(hub().counts().watches, 0U);
}

TEST_F(HubTest, ASyncedWatchIsNeverCancelledByCompaction) {
  const auto sink = open(1);
  hub().create(1, {.key = "a"});
  put("b");
  put("b");
  compact(3);
  put("a");
  EXPECT_EQ(sink->calls, (Calls{"created 0 at 1", "events 0 at 4: +a@4"}));
}

TEST_F(HubTest, CompactionDuringAReadCancelsOrReadsAgain) {
  for (int i = 0; i < 4; ++i) put("a", Collect::kNothing);
  const auto sink = open(1);
  hub().create(1, {.key = "a", .start_revision = 2});
  hub().create(1, {.key = "a", .start_revision = 4});
  while (hub().sync_watchers()) {
  }
  const auto op = hub().take_read();
  ASSERT_TRUE(op);
  compacted_ = 3;  // compacted in the store, but the hub has not been notified yet
  answer(*op);
  compact(3);
  settle();
  EXPECT_EQ(sink->calls, (Calls{"created 0 at 5", "created 1 at 5", "canceled 0 compacted 3",
                                "events 1 at 5: +a@4 +a@5"}));
}

TEST_F(HubTest, AfterASnapshotMissedEventsAreSentOnce) {
  const auto sink = open(1);
  hub().create(1, {.key = "a"});
  put("a");
  history_.push_back(put_at(3, "a"));
  history_.push_back(put_at(4, "a"));
  revision_ = 4;
  hub().installed(4, -1);
  settle();
  put("a");
  EXPECT_EQ(sink->calls, (Calls{"created 0 at 1", "events 0 at 2: +a@2", "events 0 at 4: +a@3 +a@4",
                                "events 0 at 5: +a@5"}));
}

TEST_F(HubTest, ASnapshotWithoutTheNextRevisionCancelsTheWatch) {
  const auto sink = open(1);
  hub().create(1, {.key = "a"});
  hub().create(1, {.key = "a", .start_revision = 12});
  revision_ = 10;
  hub().installed(10, 8);
  settle();
  EXPECT_EQ(sink->calls, (Calls{"created 0 at 1", "created 1 at 1", "canceled 0 compacted 8"}));
  put("a");
  put("a");
  EXPECT_EQ(sink->calls.back(), "events 1 at 12: +a@12");
}

TEST_F(HubTest, AStorageErrorEndsTheStreamsThatWaitForHistory) {
  put("a", Collect::kNothing);
  const auto reads = open(1);
  const auto live = open(2);
  hub().create(1, {.key = "a", .start_revision = 2});
  hub().create(2, {.key = "a"});
  while (hub().sync_watchers()) {
  }
  ASSERT_TRUE(hub().take_read());
  const raft::Error error{raft::ErrorCode::kCorruption, "r/2/0", "is damaged"};
  hub().complete_read(std::unexpected(ReadFault{.refused = std::nullopt, .storage_error = error}));
  EXPECT_EQ(reads->calls.back(), "ended 2");
  EXPECT_EQ(live->calls, Calls{"created 0 at 2"});
}

/// Random operations: whatever happens, each watch must receive exactly the events that it covers, in order.
TEST_F(HubTest, NoEventIsLostDuplicatedReorderedOrSplit) {
  raft::Random random(20);
  options_.limits.stream_bytes_min = options_.limits.stream_bytes_max = 200;
  options_.limits.recent_bytes_max = 2000;
  options_.limits.history_bytes_max = 2000;
  options_.limits.slice_revisions_max = 7;
  options_.limits.part_bytes_max = 1;
  struct Watch {
    std::shared_ptr<Recorder> sink;
    std::int64_t id;
    WatchRequest request;
    std::int64_t first;
  };
  std::vector<Watch> watches;
  std::vector<std::shared_ptr<Recorder>> sinks;
  std::optional<ChangesOp> reading;
  std::int64_t overtaken_to = 0;
  const auto key = [&] { return std::string(1, static_cast<char>('a' + random.below(6))); };
  for (Hub::StreamId id = 1; id <= 8; ++id) sinks.push_back(open(id));
  for (int round = 0; round < 6000; ++round) {
    switch (random.below(10)) {
      case 0: {
        if (watches.size() >= 60) break;
        const Hub::StreamId stream = 1 + random.below(8);
        WatchRequest request{.key = key(), .prev_kv = random.below(4) == 0};
        if (random.below(2) == 0) request.range_end = request.key + "~";
        if (random.below(5) == 0) request.range_end = std::string(1, '\0');
        if (random.below(2) == 0) {
          request.start_revision = std::max(
              overtaken_to,
              1 + static_cast<std::int64_t>(random.below(static_cast<std::uint64_t>(revision_) + 5)));
        }
        request.watch_id = static_cast<std::int64_t>(watches.size()) + 100;
        const std::int64_t first = request.start_revision == 0 ? revision_ + 1 : request.start_revision;
        watches.push_back({sinks[stream - 1], request.watch_id, request, first});
        hub().create(stream, request);
        break;
      }
      case 1:
        sinks[random.below(8)]->queued = 0;
        break;
      case 2:
        tick();
        break;
      case 3:
        hub().sync_watchers();
        break;
      case 4:
        if (!reading) reading = hub().take_read();
        break;
      case 5:
        if (reading) answer(*std::exchange(reading, std::nullopt));
        break;
      case 6:
        if (random.below(30) == 0) hub().compacted(overtaken_to = revision_);
        if (hub().needs_compacted_history()) break;
        compact(overtaken_to);
        if (random.below(50) == 0) {
          for (int i = 0; i < 3; ++i) history_.push_back(put_at(++revision_, key()));
          hub().installed(revision_, compacted_);
        }
        break;
      default: {
        std::vector<Change> changes;
        for (std::uint64_t i = random.below(3); i > 0; --i) {
          changes.push_back(put_at(revision_ + 1 + static_cast<std::int64_t>(changes.size()), key()));
        }
        if (!changes.empty() && random.below(2) == 0) {
          Change more = delete_at(changes.back().revision.main, "b");
          more.revision.sub = 1;
          changes.push_back(more);
        }
        const Collect how = std::array{Collect::kNothing, Collect::kChanges, Collect::kWithPrevious,
                                       Collect::kWithPrevious}[random.below(4)];
        apply(std::move(changes), how);
      }
    }
  }
  if (reading) answer(*reading);
  for (int i = 0; i < 100000 && hub().counts().behind > 0; ++i) {
    for (const auto& sink : sinks) sink->queued = 0;
    tick();
    settle();
  }
  EXPECT_EQ(hub().counts().behind, 0U);
  std::size_t received = 0;
  for (const Watch& watch : watches) {
    std::string expected;
    const KeyRange range = key_range(watch.request.key, watch.request.range_end);
    for (const Change& change : history_) {
      if (change.revision.main >= watch.first && range.contains(change.kv.key)) {
        expected += ' ' + change.kv.key + '@' + std::to_string(change.revision.main);
      }
    }
    EXPECT_EQ(watch.sink->received[watch.id], expected) << "watch " << watch.id;
    received += expected.size();
  }
  EXPECT_GT(received, 1000U);
}

TEST_F(HubTest, WhileMemoryIsShortTheHistoryComesInSmallResponsesOfWholeRevisions) {
  options_.limits.short_bytes_max = 1;
  const auto sink = open(1);
  sink->is_short = true;
  Change second = put_at(2, "b");
  second.revision.sub = 1;
  apply({put_at(2, "a"), second});
  for (const char* key : {"x", "a", "b"}) put(key);
  hub().create(1, {.key = "a", .range_end = "c", .start_revision = 2});
  for (const char* expected : {"events 0 at 3: +a@2 +b@2", "events 0 at 4: +a@4", "events 0 at 5: +b@5"}) {
    settle();
    EXPECT_EQ(sink->calls.back(), expected);
    sink->queued = 0;
    tick();
  }
}

class PausedWatches : public HubTest {
 protected:
  PausedWatches() {
    options_.limits.recent_bytes_max = options_.limits.history_bytes_max = 1;
    options_.limits.slice_revisions_max = 2;
    options_.limits.backlog_bytes_max = 10 * to_events({put_at(2, "a")}).front().events.front().bytes();
  }
  std::shared_ptr<Recorder> pause(const std::string& key) {
    auto sink = open(++streams_);
    hub().create(streams_, {.key = key});
    sink->queued = options_.limits.stream_bytes_max;
    return sink;
  }
  std::string resume(Recorder& sink) {
    sink.queued = 0;
    tick();
    settle();
    return sink.received[0];
  }
  void put_each(std::string_view keys) {
    for (const char key : keys) put(std::string(1, key));
  }

  Hub::StreamId streams_ = 0;
};

TEST_F(PausedWatches, SurviveCompactionsAndKeepOnlyTheirOwnEvents) {
  const auto sink = pause("a");
  put_each("axxxxxxxxxxxxxxxxxxa");
  compact_patiently(revision_);
  put_each("ax");
  compact_patiently(revision_);
  hub().request_progress(1);
  EXPECT_EQ(sink->calls, Calls{"created 0 at 1"});
  put("a");
  EXPECT_EQ(resume(*sink), " a@2 a@21 a@22 a@24");
  EXPECT_EQ(hub().counts().behind, 0U);
}

TEST_F(PausedWatches, ShareTheirEventsAndGiveBackTheMemory) {
  for (int round = 0; round < 20; ++round) {
    const auto sinks = {pause("a"), pause("a"), pause("a")};
    put_each("aaaaaa");
    compact_patiently(revision_);
    EXPECT_EQ(hub().counts().watches, 3U);
    EXPECT_EQ(std::ranges::count(resume(**sinks.begin()), 'a'), 6);
    hub().stop(WatchEnd::kStopped);
  }
}

TEST_F(PausedWatches, BeyondTheLimitOnlyTheOneWithTheMostEventsIsCancelled) {
  const auto modest = pause("a");
  const auto stuck = pause("b");
  put_each("bbbbbbbb");
  compact_patiently(revision_);
  EXPECT_EQ(hub().counts().watches, 2U);
  put_each("aaa");
  compact_patiently(revision_);
  EXPECT_EQ(stuck->calls, (Calls{"created 0 at 1", "canceled 0 compacted 12"}));
  EXPECT_EQ(resume(*modest), " a@10 a@11 a@12");
}

TEST_F(PausedWatches, KeepNoPreviousValuesThatOnlyOthersWant) {
  const auto sink = pause("a");
  apply({delete_at(2, "a", key_value("a", std::string(100'000, 'v'), 1, 1, 1))});
  put("x");
  compact_patiently(revision_);
  EXPECT_EQ(resume(*sink), " a@2");
}

TEST_F(PausedWatches, EventsThatAreStillOnDiskNeedNoMemory) {
  options_.limits.backlog_bytes_max = 0;
  const auto sink = pause("a");
  put_each("aa");
  compact_patiently(2);
  EXPECT_EQ(resume(*sink), " a@2 a@3");
}

}  // namespace
}  // namespace kv
