// What backups can restore, what expires, and the names on a remote.
#include "libkv/backup/catalog.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <random>
#include <set>

#include "libkv/backup/markers.h"
#include "libkv/backup/remote_plan.h"
#include "libkv/backup/retention.h"

namespace kv::backup {
namespace {

using raft::Index;

/// Entry N was written at second N.
Backup backup_at(std::uint64_t index, std::uint64_t cluster = 1) {
  return {.cluster = cluster,
          .index = Index(index),
          .revision = static_cast<std::int64_t>(index),
          .time = Time(index * 1000),
          .changed = Time(index * 1000),
          .path = "backup " + std::to_string(index)};
}

Piece piece_of(std::uint64_t first, std::uint64_t last, std::uint64_t cluster = 1) {
  return {.cluster = cluster,
          .first = Index(first),
          .last = {.index = Index(last), .time = Time(last * 1000)},
          .time = Time(last * 1000),
          .written = Time(last * 1000),
          .path = "from " + std::to_string(first)};
}

Catalog with_a_gap() {
  return {.backups = {backup_at(10), backup_at(20), backup_at(50)},
          .pieces = {piece_of(1, 15), piece_of(16, 30), piece_of(45, 60)},
          .confirmations = {{.cluster = 1, .index = Index(60), .time = Time(70'000)}}};
}

std::string chosen_for(const Catalog& catalog, const WantedState& wanted) {
  const auto chosen = choose_backups(catalog, wanted);
  if (!chosen) return std::string(raft::name(chosen.error().code));
  std::string text;
  for (const Backup& backup : *chosen) text += std::to_string(backup.index.value()) + " ";
  return text;
}

TEST(Catalog, TheRemoteIsNotAheadOfABackupThatFollowsAGap) {
  Catalog local{.backups = {backup_at(10)}, .pieces = {piece_of(1, 15)}};
  const Catalog remote{.pieces = {piece_of(1, 20)}};
  const auto unknown = [](Index) { return std::optional<Mark>(); };
  EXPECT_TRUE(choose_branch(local, unknown, remote, 1).is_ahead);
  local.backups.push_back(backup_at(20));
  EXPECT_FALSE(choose_branch(local, unknown, remote, 1).is_ahead);
}

TEST(Catalog, AGapEndsAPeriodAndAConfirmationExtendsIt) {
  const std::vector<Period> periods = periods_of(with_a_gap());
  ASSERT_EQ(periods.size(), 2U);
  EXPECT_EQ(periods[0].from, Time(10'000));
  EXPECT_EQ(periods[0].until, Time(30'000));
  EXPECT_EQ(periods[1].from, Time(50'000));
  EXPECT_EQ(periods[1].until, Time(70'000));
}

TEST(Catalog, ChoosesOnlyBackupsThatLeadToTheState) {
  const Catalog catalog = with_a_gap();
  EXPECT_EQ(chosen_for(catalog, {}), "50 ");
  EXPECT_EQ(chosen_for(catalog, {.time = Time(25'000)}), "20 10 ");
  EXPECT_EQ(chosen_for(catalog, {.time = Time(40'000)}), "50 ") << "its history may go back";
  EXPECT_EQ(chosen_for(catalog, {.time = Time(70'001)}), "limit");
  EXPECT_EQ(chosen_for(catalog, {.revision = 19}), "10 ");
}

TEST(Catalog, ABackupCountsFromItsLastChangeAndNotFromItsName) {
  Catalog catalog = with_a_gap();
  catalog.backups[0].changed = Time(10'700);
  catalog.backups[1].changed = Time(20'700);
  EXPECT_EQ(periods_of(catalog)[0].from, Time(10'700));
  EXPECT_EQ(chosen_for(catalog, {.time = Time(20'699)}), "10 ");
  EXPECT_EQ(chosen_for(catalog, {.time = Time(10'699)}), "10 ") << "its history may go back";
  EXPECT_TRUE(expired_files(catalog, Time(20'699)).empty());
  catalog.backups[0].changed.reset();
  EXPECT_EQ(periods_of(catalog)[0].from, Time(15'000)) << "the end of the piece with its last entry";
  catalog.backups[2].changed = Time(99'000);
  ASSERT_EQ(misdated_periods(catalog).size(), 1U);
  EXPECT_EQ(misdated_periods(catalog)[0].from, Time(50'000));
  catalog.now = Time(80'000);
  catalog.backups[2].time = Time(500'000);
  catalog.backups[2].changed = Time(49'500);
  EXPECT_EQ(periods_of(catalog)[1].from, Time(49'500)) << "only the clock that named it was wrong";
  EXPECT_TRUE(misdated_periods(catalog).empty());
}

TEST(Catalog, NeverGuessesAHistory) {
  Catalog catalog = with_a_gap();
  catalog.pieces.push_back(piece_of(2, 90, 2));
  EXPECT_EQ(chosen_for(catalog, {}), "not-found") << "the newest history has no backup";
  catalog.backups.push_back(backup_at(55, 2));
  EXPECT_EQ(chosen_for(catalog, {}), "invalid-argument") << "it was not restored from the first one";
  EXPECT_EQ(chosen_for(catalog, {.cluster = 2}), "55 ");
  EXPECT_EQ(chosen_for(catalog, {.time = Time(60'000)}), "invalid-argument");
  EXPECT_EQ(chosen_for(catalog, {.revision = 60}), "invalid-argument");
  EXPECT_EQ(chosen_for(catalog, {.cluster = 1, .time = Time(60'000)}), "50 ");
}

TEST(Catalog, ARestoredClusterReplacesThoseThatEndedBeforeIt) {
  Catalog catalog = with_a_gap();
  catalog.backups.push_back(backup_at(80, 2));
  EXPECT_EQ(chosen_for(catalog, {}), "invalid-argument");
  EXPECT_EQ(chosen_for(catalog, {.time = Time(75'000)}), "limit");
  catalog.backups.back().revision += 1'000'000'000;
  EXPECT_EQ(chosen_for(catalog, {}), "80 ");
  catalog.confirmations.push_back({.cluster = 2, .index = Index(80), .time = Time(99'000)});
  catalog.confirmations.push_back({.cluster = 1, .index = Index(60), .time = Time(90'000)});
  EXPECT_EQ(chosen_for(catalog, {}), "invalid-argument") << "both have been running";
}

/// Cluster 1 is silent after second 70. Cluster 2 was restored from it, and has files from second 80 to 90.
Catalog remote_with_a_rehearsal() {
  Catalog catalog = with_a_gap();
  catalog.is_remote = true;
  catalog.backups.push_back(backup_at(80, 2));
  catalog.backups.back().revision += kFixedIncrease;
  catalog.pieces.push_back(piece_of(81, 90, 2));
  return catalog;
}

TEST(Catalog, SilenceOnARemoteDoesNotEndAHistory) {
  const Catalog catalog = remote_with_a_rehearsal();
  EXPECT_EQ(chosen_for(catalog, {}), "invalid-argument");
  EXPECT_EQ(chosen_for(catalog, {.time = Time(85'000)}), "invalid-argument");
  EXPECT_EQ(chosen_for(catalog, {.time = Time(60'000)}), "50 ") << "the other one had not begun";
  EXPECT_EQ(chosen_for(catalog, {.cluster = 1}), "50 ");
  EXPECT_EQ(chosen_for(catalog, {.cluster = 2, .time = Time(85'000)}), "80 ");
  EXPECT_TRUE(check_chosen(catalog, {1}) && check_chosen(catalog, {2})) << "a question loses nothing";
}

TEST(Catalog, AHistoryEndsWithAMarkerOrWhenItsSuccessorHasRunForDays) {
  Catalog marked = remote_with_a_rehearsal();
  const EndMarker end = succeeded_histories(marked).at(0);
  EXPECT_TRUE(lacks_end_marker(marked, end));
  marked.end_markers = parse_listing("5 " + stored_name(remote_stem(end), 5, true, 7)).end_markers;
  EXPECT_FALSE(lacks_end_marker(marked, end));
  Catalog later = remote_with_a_rehearsal();
  later.pieces.push_back(piece_of(91, 180'000, 2));
  for (Catalog& catalog : std::array{marked, later}) {
    EXPECT_EQ(chosen_for(catalog, {}), "80 ");
    EXPECT_EQ(chosen_for(catalog, {.time = Time(85'000)}), "80 ");
    EXPECT_FALSE(check_chosen(catalog, {1})) << "it must not be called complete";
    const Confirmed alive{.cluster = 1, .index = Index(60), .time = Time(82'000)};
    EXPECT_FALSE(needs_confirmation(catalog, {1}, {.cluster = 1, .index = Index(60), .time = Time(75'000)}));
    EXPECT_TRUE(needs_confirmation(catalog, {1}, alive));
    catalog.confirmations.push_back(alive);
    EXPECT_EQ(chosen_for(catalog, {}), "invalid-argument");
    EXPECT_TRUE(check_chosen(catalog, {1}));
    EXPECT_FALSE(needs_confirmation(catalog, {1}, {.cluster = 1, .index = Index(60), .time = Time(99'000)}))
        << "once is enough";
  }
}

TEST(Catalog, AnEndedHistoryStaysEndedAfterRetentionAndFurtherRestores) {
  constexpr std::uint64_t kDay = 86'400'000;
  constexpr std::uint64_t kStart = 1'800'000'000'000;
  const auto backup = [](std::uint64_t cluster, std::uint64_t day, std::int64_t revision) {
    const std::uint64_t time = kStart + day * kDay;
    return Backup{.cluster = cluster,
                  .index = Index(day),
                  .revision = revision,
                  .time = Time(time),
                  .changed = Time(time)};
  };
  const auto restored_on = [](std::uint64_t day) { return *increase_by_clock(0, Time(kStart + day * kDay)); };
  for (const std::int64_t revision : {std::int64_t{5}, restored_on(0)}) {
    const auto with_successor = [&](std::int64_t next) {
      return Catalog{.backups = {backup(1, 5, revision), backup(2, 9, next), backup(2, 10, next)},
                     .is_remote = true};
    };
    EXPECT_EQ(chosen_for(with_successor(restored_on(9)), {}), "invalid-argument");
    EXPECT_EQ(chosen_for(with_successor(revision + kFixedIncrease + 1), {}), "invalid-argument")
        << "this revision is no time";
    EXPECT_EQ(chosen_for(with_successor(restored_on(4)), {}), "10 ") << "both have run for a day";
    Catalog catalog = with_successor(restored_on(6));
    EXPECT_EQ(chosen_for(catalog, {}), "10 ");
    catalog.backups.push_back(backup(3, 11, restored_on(11)));
    EXPECT_EQ(chosen_for(catalog, {}), "invalid-argument");
    catalog.end_markers.push_back({.cluster = 2, .time = Time(kStart + 11 * kDay)});
    EXPECT_EQ(chosen_for(catalog, {}), "11 ");
  }
}

TEST(Catalog, AnIdleClusterAnswersARehearsalThatHasLeftNoBackup) {
  Catalog catalog = remote_with_a_rehearsal();
  catalog.backups.pop_back();
  EXPECT_FALSE(choose_backups(catalog, {}));
  EXPECT_FALSE(check_chosen(catalog, {1}));
  const Confirmed alive{.cluster = 1, .index = Index(60), .time = Time(95'000)};
  EXPECT_TRUE(needs_confirmation(catalog, {1}, alive));
  catalog.confirmations.push_back(alive);
  EXPECT_EQ(chosen_for(catalog, {}), "50 ");
  EXPECT_TRUE(check_chosen(catalog, {1}));
}

TEST(Catalog, ADamagedFileIsReplacedWhenOthersHaveAllItsStates) {
  const auto is_replaced = [](const std::string& name, const std::vector<Piece>& sent_again) {
    Catalog intact = with_a_gap();
    const Catalog damaged = take_files(intact, [&](const std::string& path) { return path == name; });
    std::ranges::copy(sent_again, std::back_inserter(intact.pieces));
    return replaced_files(damaged, intact) == std::vector{name};
  };
  EXPECT_TRUE(is_replaced("backup 20", {}));
  EXPECT_FALSE(is_replaced("backup 10", {}));
  EXPECT_FALSE(is_replaced("backup 50", {}));
  EXPECT_FALSE(is_replaced("from 16", {piece_of(21, 30)}));
  EXPECT_TRUE(is_replaced("from 16", {piece_of(21, 30), piece_of(16, 20)}));
  EXPECT_TRUE(is_replaced("from 1", {piece_of(11, 15)}))
      << "the entries before the first backup are not needed";
}

TEST(Catalog, ATimeInTheFutureEndsNoPeriodAndIsNamed) {
  Catalog catalog = with_a_gap();
  catalog.now = Time(100'000);
  catalog.pieces.push_back(piece_of(61, 500));
  EXPECT_EQ(periods_of(catalog).back().until, Time(70'000));
  const std::vector<Period> misdated = misdated_periods(catalog);
  ASSERT_EQ(misdated.size(), 1U);
  EXPECT_EQ(std::pair(misdated[0].from, misdated[0].until), std::pair(Time(60'000), Time(500'000)));
}

TEST(Catalog, ATimeThatAWrongClockHasTakenAwayIsRefusedWithThatReason) {
  Catalog catalog{
      .backups = {backup_at(10)}, .pieces = {piece_of(1, 15), piece_of(16, 30)}, .now = Time(40'000)};
  EXPECT_EQ(chosen_for(catalog, {.time = Time(25'000)}), "10 ");
  EXPECT_FALSE(choose_backups(catalog, {.time = Time(35'000)}).error().what.contains("clock"));
  // A leader whose clock is two hours ahead continues the last piece.
  catalog.pieces.back() = piece_of(16, 7240);
  const auto refused = choose_backups(catalog, {.time = Time(25'000)});
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().what.contains("a clock was wrong, so use --rev")) << refused.error().what;
}

TEST(Catalog, StatesWithoutTimesAreNamed) {
  const auto named = [](const Catalog& catalog) {
    std::vector<std::pair<std::uint64_t, std::uint64_t>> spans;
    for (const Period& one : misdated_periods(catalog))
      spans.emplace_back(one.from.value(), one.lacks_times ? one.until.value() : 0);
    return spans;
  };
  using Spans = decltype(named({}));
  Catalog catalog = with_a_gap();
  catalog.pieces[0].undated = {.index = Index(10), .time = Time(11'000)};
  EXPECT_EQ(named(catalog), Spans()) << "they are all in the first backup";
  catalog.pieces[0].undated = {.index = Index(12), .time = Time(13'000)};
  EXPECT_EQ(named(catalog), Spans({{10'000, 13'000}}));
  catalog.pieces[0].undated = {.index = Index(15)};
  EXPECT_EQ(named(catalog), Spans({{10'000, 30'000}})) << "the end of the next piece";
  EXPECT_EQ(named(parse_listing("5 1970-01-01T000010Z-c1-10-10.snap.5")), Spans({{10'000, 10'000}}));
  EXPECT_EQ(named(parse_listing("5 1970-01-01T000010Z-c1-10-10.snap.5\n5 log/c1-9-12-12000.kvlog.5")),
            Spans());
}

TEST(ClockWatch, ARepeatedTimeOnlyCountsInANewTermSoonAfterAJump) {
  const auto fault_of = [](const std::vector<std::pair<std::uint64_t, std::uint64_t>>& entries) {
    ClockWatch watch(1);
    ClockFault found;
    for (const auto& [term, second] : entries)
      found = watch.add(raft::Term(term), Time(second * 1000)).value_or(found);
    return std::pair(found.seen.value() / 1000, found.until.value() / 1000);
  };
  EXPECT_EQ(fault_of({{1, 5}, {2, 100}, {2, 120}, {3, 120}}), std::pair(5UL, 120UL));
  EXPECT_EQ(fault_of({{1, 5}, {1, 100}, {1, 100}, {2, 101}}).second, 0U) << "a pause";
  EXPECT_EQ(fault_of({{1, 0}, {1, 100}, {2, 100}}).second, 0U) << "the first time";
  EXPECT_EQ(fault_of({{1, 5}, {2, 16}, {2, 22}, {2, 28}, {3, 28}}).second, 0U) << "the jump is long ago";
}

TEST(Catalog, TheNewestBackupOfEachHistoryNeverExpires) {
  Catalog catalog = with_a_gap();
  catalog.backups.push_back(backup_at(5, 2));
  catalog.pieces.push_back(piece_of(3, 4, 3));
  using Files = std::vector<std::string>;
  EXPECT_EQ(expired_files(catalog, Time(10'000)), Files());
  EXPECT_EQ(expired_files(catalog, Time(18'000)), Files())
      << "only backup 10 leads to the state at the cutoff";
  EXPECT_EQ(expired_files(catalog, Time(20'000)), Files({"backup 10", "from 1"}));
  EXPECT_EQ(expired_files(catalog, Time(999'000)), Files({"backup 10", "backup 20", "from 1", "from 16"}));
}

TEST(Catalog, ADeletionThatLosesTheNewestStateIsNoticed) {
  const Catalog catalog = with_a_gap();
  EXPECT_TRUE(keeps_newest_states(catalog, {"backup 10", "backup 20", "from 1", "from 16"}));
  EXPECT_FALSE(keeps_newest_states(catalog, {"backup 50"}));
  EXPECT_FALSE(keeps_newest_states(catalog, {"from 45"}));
}

TEST(Catalog, AnEarlyNameCountsUnlessAClockWasSeenToBeWrong) {
  using Files = std::vector<std::string>;
  for (const std::uint64_t key : {0U, 7U}) {
    SCOPED_TRACE(key);
    Catalog catalog{.backups = {backup_at(100), backup_at(500)}};
    catalog.backups.back().time = Time(200'000);
    catalog.backups.back().key = KeyId(key);
    catalog.clock_faults.push_back({.cluster = 2, .seen = Time(200'000), .until = Time(500'000)});
    EXPECT_EQ(expired_files(catalog, Time(300'000)), Files({"backup 100"})) << "it was renamed";
    catalog.clock_faults.back().cluster = 1;
    EXPECT_EQ(expired_files(catalog, Time(499'999)), Files());
    EXPECT_EQ(expired_files(catalog, Time(500'000)), Files({"backup 100"}));
    catalog.now = Time(400'000);
    EXPECT_EQ(expired_files(catalog, Time(300'000)), Files({"backup 100"})) << "the leader is still ahead";
  }
}

TEST(Catalog, AllMembersKeepAndSendTheBackupBeforeOneThatWasNamedTooEarly) {
  using Files = std::vector<std::string>;
  Catalog remote{.backups = {backup_at(100), backup_at(500)}, .is_remote = true};
  remote.backups.back().time = Time(200'000);
  Catalog local{.backups = remote.backups};
  for (Backup& one : local.backups) one.changed.reset();  // an uploader only reads their headers
  EXPECT_EQ(expired_files(remote, Time(300'000)), Files({"backup 100"})) << "it was renamed";
  remote.pieces = {piece_of(400, 500)};
  remote.pieces.back().time = Time(200'000);  // the name shows that a clock was wrong
  EXPECT_EQ(expired_files(part_of(remote, 1), Time(499'999)), Files());
  EXPECT_EQ(expired_files(part_of(remote, 1), Time(500'000)), Files({"backup 100"}));
  remote.backups.erase(remote.backups.begin());
  EXPECT_EQ(missing_files(local, remote, Time(499'999)).backups.size(), 1U);
  EXPECT_EQ(missing_files(local, remote, Time(500'000)).backups.size(), 0U);
}

TEST(Catalog, OldEntriesOfALongerLogAreNotSentForRetentionToDelete) {
  const Catalog local{.backups = {backup_at(500)}, .pieces = {piece_of(1, 600)}};
  Catalog remote{.backups = local.backups, .pieces = {piece_of(501, 600)}};
  EXPECT_EQ(missing_files(local, remote, Time(300'000)).older, IndexSet::Range(1, 500));
  remote.pieces.push_back(piece_of(201, 500));  // from a member with a shorter log
  EXPECT_FALSE(missing_files(local, remote, Time(300'000)).older);
  remote.pieces.push_back(piece_of(1, 200));
  EXPECT_EQ(expired_files(remote, Time(300'000)), std::vector<std::string>{"from 1"});
}

TEST(IndexSet, AgreesWithASetOfNumbers) {
  for (unsigned seed = 1; seed <= 200; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    const auto fill = [&](IndexSet& set) {
      std::set<std::uint64_t> numbers;
      for (int i = 0; i < 6; ++i) {
        const std::uint64_t first = 1 + random() % 40;
        const std::uint64_t last = first + random() % 6;
        set.add(Index(first), Index(last));
        for (std::uint64_t index = first; index <= last; ++index) numbers.insert(index);
      }
      return numbers;
    };
    IndexSet one;
    IndexSet other;
    const auto in_one = fill(one);
    const auto in_other = fill(other);
    const std::uint64_t after = random() % 40;
    std::uint64_t reach = after;
    while (in_one.contains(reach + 1)) ++reach;
    EXPECT_EQ(one.reach(Index(after)), Index(reach));
    std::optional<IndexSet::Range> expected;
    for (std::uint64_t index = after + 1; index < 50; ++index) {
      if (in_one.contains(index) && !in_other.contains(index)) {
        expected = IndexSet::Range(expected ? expected->first : Index(index), Index(index));
      } else if (expected) {
        break;
      }
    }
    EXPECT_EQ(one.first_not_in(other, Index(after)), expected);
  }
}

TEST(RemoteNames, OnlyCompleteFilesWithOwnNamesAreListed) {
  const std::string backup = stored_name(remote_stem(backup_at(10, 0xc1)), 500, true);
  const std::string piece = stored_name(remote_stem(piece_of(11, 12, 0xc1)), 80, false);
  EXPECT_EQ(backup, "1970-01-01T000010Z-c1-10-10.snap.500.age");
  EXPECT_EQ(piece, "log/c1-11-12-12000.kvlog.80");
  const Catalog whole =
      parse_listing("500 " + backup + "\n80 " + piece + "\n3 notes.txt\n80 " + piece + ".partial\n");
  ASSERT_EQ(periods_of(whole).size(), 1U);
  EXPECT_EQ(periods_of(whole)[0].until, Time(12'000));
  EXPECT_EQ(whole.pieces.size(), 1U);
  EXPECT_TRUE(whole.unfinished.empty());
  const Catalog cut = parse_listing("499 " + backup + "\n0 " + piece);
  EXPECT_TRUE(cut.backups.empty() && cut.pieces.empty());
  EXPECT_EQ(cut.unfinished.size(), 2U);
}

TEST(RemoteNames, AFileThatIsNotUnderstoodPreventsTheNewestStateOnlyIfItMayBeNewer) {
  const std::string known = "5 1970-01-01T000010Z-c1-10-10.snap.5\n5 log/c1-11-12-12000.kvlog.5\n5 ";
  for (const char* name :
       {"log/c1-13-13-12000.kvlog.5.zst", "log/v2.kvlog", "log/c2-1-2-13000.other", "1970-01-01T000013Z.v2",
        "log/00000000000000c1-00000000000000000013-000000000000000a.kvlog"}) {
    const Catalog listed = parse_listing(known + name);
    ASSERT_FALSE(choose_backups(listed, {})) << name;
    EXPECT_EQ(choose_backups(listed, {}).error().where, name);
    EXPECT_TRUE(choose_backups(listed, {.revision = 11}));
    EXPECT_FALSE(check_chosen(listed, {0xc1}));
  }
  for (const char* name :
       {"notes.txt", "log/c1-11-12-12000.kvlog.5.sha256", "other/1970-01-01T000013Z-c2-1-1.snap.5",
        "log/00000000000000c1-00000000000000000012-000000000000000a.kvlog"}) {
    const Catalog listed = parse_listing(known + name);
    EXPECT_TRUE(choose_backups(listed, {})) << name;
    EXPECT_EQ(listed.damage.size(), 1U);
  }
}

TEST(RemoteNames, TheCurrentKeyIsThatOfTheLastUploaderAfterAnyChanges) {
  for (unsigned seed = 0; seed < 20; ++seed) {
    std::mt19937 random(seed);
    std::string listing;
    Backup backup = backup_at(10, 0xc1);
    for (int step = 0; step < 12; ++step) {
      const bool has_written = random() % 2 == 0;
      const bool knows_markers = !has_written || random() % 2 == 0;
      if (has_written) backup.index = backup.index.next();
      backup.key = kNoKey + random() % 3;
      const auto add = [&](const auto& file) {
        listing += "5 " + stored_name(remote_stem(file), 5, backup.key != kNoKey, 7) + "\n";
      };
      const auto missing = [&] { return plan_markers(parse_listing(listing), {0xc1}, backup.key).key; };
      add(backup);
      if (knows_markers && missing()) add(*missing());
      ASSERT_FALSE(knows_markers && missing()) << "seed " << seed;
      ASSERT_EQ(current_keys(parse_listing(listing), {0xc1}), std::set{backup.key}) << "seed " << seed;
    }
  }
}

TEST(RemoteNames, TheLongestRetentionOnRecordAppliesAndOnlyItsOwnerShortensIt) {
  using Files = std::vector<std::string>;
  const std::string name = stored_name(remote_stem(KeepMarker{.days = 90, .owner = 0xa1}), 5, true, 7);
  EXPECT_EQ(name, ".keep-90-a1.7.5.age");
  std::vector<KeepMarker> markers = parse_listing("5 " + name).keep_markers;
  const RetentionPlan other = plan_retention(markers, 0xb2, 14);
  EXPECT_EQ(other.days, 90U);
  EXPECT_EQ(other.longer, name);
  EXPECT_EQ(remote_stem(other.missing.value_or(KeepMarker())), ".keep-14-b2");
  EXPECT_EQ(plan_retention(markers, 0xb2, 100).days, 100U);
  EXPECT_EQ(plan_retention(markers, 0xb2, std::nullopt).days, 90U) << "it must not send what is deleted";
  EXPECT_FALSE(plan_retention(markers, 0xa1, std::nullopt).days);
  EXPECT_FALSE(plan_retention(markers, 0xa1, 90).missing);

  EXPECT_EQ(plan_retention(markers, 0xa1, 30).days, 30U);
  EXPECT_EQ(plan_retention(markers, 0xa1, 30).obsolete, Files()) << "the new marker is not listed yet";
  markers.push_back({.days = 30, .owner = 0xa1, .path = "new"});
  EXPECT_EQ(plan_retention(markers, 0xa1, 30).obsolete, Files({name}));
  EXPECT_EQ(plan_retention(markers, 0xa1, 0).obsolete, Files({name, "new"}));
  EXPECT_EQ(plan_retention(markers, 0xb2, 0).obsolete, Files());
}

TEST(RemoteNames, AFenceIsNeitherAHistoryNorDamage) {
  const Catalog listed =
      parse_listing("5 1970-01-01T000010Z-c1-10-10.snap.5\n5 log/ffffffffffffffff-1-1-13000.kvlog.5.age\n");
  EXPECT_EQ(newest_history(listed).cluster, 0xc1U);
  EXPECT_TRUE(listed.pieces.empty() && listed.unreadable.empty() && listed.damage.empty());
}

TEST(RemoteNames, MergedPiecesDependOnThePieceWithTheirEntries) {
  const Catalog listed =
      parse_listing("5 log/c1-1-9-9.kvlog.5\n5 log/c1-3-4-4.kvlog.5\n5 log/c1-10-11-11.kvlog.5");
  EXPECT_EQ(replacements_of(listed, merged_files(listed)), std::vector<std::string>{"log/c1-1-9-9.kvlog.5"});
}

TEST(BackupNames, AStallMovesTheTimeButAWrongClockDoesNot) {
  EXPECT_EQ(time_for_name(Time(100'000), Time(101'000), Time(160'000)), Time(100'000));
  EXPECT_EQ(time_for_name(Time(100'000), Time(150'000), Time(160'000)), Time(150'000));
  EXPECT_EQ(time_for_name(Time(100'000), Time(162'000), Time(160'000)), Time(160'000));
  EXPECT_EQ(time_for_name(Time(100'000), Time(150'000), Time(101'000)), Time(100'000));
}

TEST(RemoteNames, TwoWritersOfOnePieceHaveTheirOwnFilesOfWhichOneIsKept) {
  const std::string stem = remote_stem(piece_of(11, 12));
  const Catalog listed =
      parse_listing("80 " + stored_name(stem, 80, false, 7) + "\n80 " + stored_name(stem, 80, false, 0x1f));
  EXPECT_EQ(listed.pieces.size(), 2U);
  EXPECT_EQ(merged_files(listed), std::vector{stem + ".7.80"});
}

// An uploader continues the old branch until it notices that its cluster was put back.
TEST(RemoteNames, PiecesWithOtherEntriesAtTheSameIndexesAreBothKept) {
  const auto listed = [](const std::string& hash) {
    return parse_listing("80 log/c1-11-12-13000-1-7f-a1-b2-12000.kvlog.7.80\n80 log/c1-11-12-14000-1-7f-a1-" +
                         hash + "-12000.kvlog.8.80");
  };
  EXPECT_EQ(merged_files(listed("b2")).size(), 1U);
  EXPECT_EQ(merged_files(listed("b3")).size(), 0U);
}

TEST(RemoteNames, ANameHasTheBranchTheKeyAndTheLinks) {
  const std::string name = "log/c1-11-12-13000-2-7f-a1-b2-12000.kvlog";
  const Catalog listed =
      parse_listing("80 " + name + ".e4.80.age\n9 1970-01-01T000010Z-c1-10-10-2-7f-9500.snap.9.age");
  ASSERT_EQ(listed.pieces.size(), 1U);
  EXPECT_EQ(remote_stem(listed.pieces[0]), name);
  EXPECT_EQ(listed.pieces[0].before, EntryHash(0xa1));
  EXPECT_EQ(listed.pieces[0].last.hash, EntryHash(0xb2));
  EXPECT_EQ(describe_periods(part_of(listed, 0xc1, 2, KeyId(0x7f))),
            "these can be restored: 1970-01-01T00:00:10Z to 1970-01-01T00:00:13Z of cluster c1.2");
}

}  // namespace
}  // namespace kv::backup
