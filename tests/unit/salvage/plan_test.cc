// Which sources a salvage chooses, and when it may say that nothing was lost.
#include "libkv/salvage/plan.h"

#include <gtest/gtest.h>

namespace kv {
namespace {

using Kind = SourceState::Kind;
using backup::Time;
using raft::Index;
using Range = std::pair<std::uint64_t, std::uint64_t>;

constexpr std::uint64_t kNever = 1'000'000;

/// Each entry is a write. After the entry `fork`, the history differs from the member's: it has the same
/// terms, but other times.
Time time_of(Index index, std::uint64_t fork) {
  return Time((index.value() * 100) + (index > Index(fork) ? 50 : 0));
}

backup::Mark mark_of(Index index, Time time) {
  return {.index = index, .time = time, .hash = backup::EntryHash(time.value()), .term = raft::Term(2)};
}

StoredEntries entries(std::initializer_list<Range> runs, std::uint64_t fork = kNever) {
  StoredEntries stored{.indexes = {},
                       .mark_at = [fork](Index index) { return mark_of(index, time_of(index, fork)); }};
  for (const auto& [first, last] : runs) stored.indexes.add(Index(first), Index(last));
  stored.last = stored.indexes.last();
  return stored;
}

SourceState state(Kind kind, std::uint64_t index, std::uint64_t fork = kNever) {
  return {.kind = kind,
          .end = {.last = {raft::Index(index), raft::Term(2)}, .written = time_of(Index(index), fork)}};
}

SourceState damaged(SourceState intact) {
  intact.is_damaged = true;
  return intact;
}

constexpr SourceState kFirst{.kind = Kind::kFirst, .end = {.last = {raft::Index(1), raft::Term(1)}}};

std::string text_of(const std::optional<Replay>& replay) {
  if (!replay) return "none";
  std::string text = "state " + std::to_string(replay->state);
  for (const Replay::Span& span : replay->spans)
    text += (span.is_archived ? ", archive " : ", log ") + std::to_string(span.last.value());
  return text;
}

TEST(SalvagePlan, ACompleteLogReplacesADamagedDatabase) {
  const SalvagePlan plan = plan_salvage({.states = {kFirst, damaged(state(Kind::kDatabase, 50))},
                                         .log = entries({{2, 50}}),
                                         .is_log_end_known = true});
  EXPECT_EQ(text_of(plan.exact), "state 0, log 50");
  EXPECT_EQ(text_of(plan.last_resort), "none");
  EXPECT_TRUE(plan.is_end_known);
}

TEST(SalvagePlan, TheNewestOfTheStatesThatGetFurthestIsUsed) {
  const SalvagePlan plan =
      plan_salvage({.states = {kFirst, state(Kind::kBackup, 30), state(Kind::kBackup, 10),
                               damaged(state(Kind::kBackup, 40))},
                    .log = entries({{5, 50}})});
  EXPECT_EQ(text_of(plan.exact), "state 1, log 50");
}

TEST(SalvagePlan, NoBackupIsUsedIfTheMembersOwnFilesGetAsFar) {
  const SalvagePlan plan =
      plan_salvage({.states = {kFirst, state(Kind::kBackup, 30)}, .log = entries({{2, 50}})});
  EXPECT_EQ(text_of(plan.exact), "state 0, log 50");
}

TEST(SalvagePlan, ACompactedBackupIsLeftOutIfItsLastEntryWasMadeAfterIt) {
  constexpr std::uint64_t kLater = 10 * backup::kClockSlack;
  StoredEntries log = entries({{5, 50}});
  log.mark_at = [](Index index) { return mark_of(index, Time(kLater + index.value())); };
  for (const std::uint64_t saved : {backup::kClockSlack, kLater + 30}) {
    SourceState compacted = state(Kind::kBackup, 30);
    compacted.end.written = Time();
    compacted.saved = Time(saved);
    const SalvagePlan plan = plan_salvage({.states = {compacted}, .log = log});
    EXPECT_EQ(text_of(plan.exact), saved < kLater ? "none" : "state 0, log 50");
  }
}

TEST(SalvagePlan, TheArchiveFillsEveryGapOfTheLog) {
  const SalvagePlan plan = plan_salvage({.states = {state(Kind::kBackup, 5)},
                                         .log = entries({{20, 30}, {41, 50}}),
                                         .is_log_end_known = true,
                                         .archive = entries({{2, 25}, {28, 45}})});
  EXPECT_EQ(text_of(plan.exact), "state 0, archive 25, log 30, archive 45, log 50");
  EXPECT_TRUE(plan.is_end_known);
}

TEST(SalvagePlan, ADamagedDatabaseIsReadIfNoIntactStateReachesTheLog) {
  const SalvagePlan plan =
      plan_salvage({.states = {kFirst, state(Kind::kBackup, 10), damaged(state(Kind::kDatabase, 45))},
                    .log = entries({{40, 50}}),
                    .is_log_end_known = true});
  EXPECT_EQ(text_of(plan.exact), "state 1");
  EXPECT_EQ(text_of(plan.last_resort), "state 2, log 50");
  EXPECT_EQ(plan.known_last, Index(50));
}

TEST(SalvagePlan, TheEndOfALogIsNotTrustedIfAnotherSourceIsAhead) {
  for (const Kind kind : {Kind::kBackup, Kind::kDatabase}) {
    const SalvagePlan plan = plan_salvage(
        {.states = {kFirst, damaged(state(kind, 60))}, .log = entries({{2, 50}}), .is_log_end_known = true});
    EXPECT_FALSE(plan.is_end_known);
    EXPECT_EQ(plan.known_last, Index(60));
  }
  const SalvagePlan plan = plan_salvage({.states = {kFirst},
                                         .log = entries({{2, 50}}),
                                         .is_log_end_known = true,
                                         .archive = entries({{2, 60}})});
  EXPECT_EQ(text_of(plan.exact), "state 0, log 50, archive 60");
  EXPECT_FALSE(plan.is_end_known);
}

TEST(SalvagePlan, AnArchiveOfAnotherHistoryIsLeftOutWithItsBackups) {
  const SalvagePlan plan = plan_salvage({.states = {state(Kind::kBackup, 10), state(Kind::kBackup, 70, 20)},
                                         .log = entries({{5, 50}}),
                                         .is_log_end_known = true,
                                         .archive = entries({{2, 80}}, 20)});
  EXPECT_TRUE(plan.is_archive_foreign);
  EXPECT_EQ(plan.foreign_backups, std::vector<std::size_t>{1});
  EXPECT_EQ(text_of(plan.exact), "state 0, log 50");
  EXPECT_FALSE(plan.is_end_known);
}

TEST(SalvagePlan, WithoutALogTheDatabaseShowsWhoseTheArchiveIs) {
  for (const std::uint64_t fork : {20U, 30U}) {
    const SalvagePlan plan =
        plan_salvage({.states = {state(Kind::kDatabase, 30)}, .archive = entries({{2, 80}}, fork)});
    EXPECT_EQ(text_of(plan.exact), fork == 20 ? "state 0" : "state 0, archive 80");
  }
}

TEST(SalvagePlan, ABackupWhoseLastWriteOrTermIsNotInTheLogIsLeftOut) {
  SourceState earlier_write = state(Kind::kBackup, 30);
  earlier_write.end.written = earlier_write.end.written - 50;
  SourceState other_term = state(Kind::kBackup, 30);
  other_term.end.last.term = raft::Term(3);
  for (const SourceState& backup : {state(Kind::kBackup, 30, 20), earlier_write, other_term}) {
    const SalvagePlan plan =
        plan_salvage({.states = {backup, state(Kind::kBackup, 10)}, .log = entries({{5, 50}})});
    EXPECT_EQ(text_of(plan.exact), "state 1, log 50");
  }
}

}  // namespace
}  // namespace kv
