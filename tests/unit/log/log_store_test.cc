#include "libraft/log/log_store.h"

#include <gtest/gtest.h>
#include <leveldb/db.h>

#include <algorithm>

#include "libraft/base/random.h"
#include "libraft/disk/database.h"
#include "libraft/log/record.h"
#include "libraft/log/segment.h"
#include "tests/support/log_script.h"

namespace raft {
namespace {

using testing::difference;
using testing::entry;
using testing::LogOnDisk;
using testing::make_script;
using testing::Model;
using testing::Step;

class LogStoreTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(log_.open()); }

  void run(const Step& step) {
    const auto done = log_.run(step);
    ASSERT_TRUE(done) << done.error().text();
    model_.apply(step);
  }
  void append(std::vector<Entry> entries) { run(LogBatch{.entries = std::move(entries)}); }
  void fill(std::uint64_t count, std::uint64_t term = 1) {
    for (std::uint64_t i = 0; i < count; ++i)
      append({entry(model_.last().value() + 1, term, "payload " + std::to_string(i))});
  }
  void expect_model_after_reopening() {
    const auto opened = log_.open();
    ASSERT_TRUE(opened) << opened.error().text();
    EXPECT_EQ(difference(log_.store(), model_), "");
  }

  /// The log files of the segments.
  std::size_t log_files() const {
    return std::ranges::count_if(disk_.files(), [](const std::string& path) {
      return path.contains("/segment-") && path.ends_with(".log");
    });
  }
  void begin_single_database() {
    log_.close();
    disk_.restore({});
    model_ = {};
    ASSERT_TRUE(log_.open_as_older_release());
  }
  /// Closes the log, and returns the rows that LevelDB finds in a copy of one of its databases.
  std::map<std::string, std::string> rows_of(std::uint64_t segment) {
    log_.close();
    testing::FaultEnv copy;
    copy.restore(disk_.image());
    const auto database = open_database(database_options(&copy), segment_path(testing::kLogPath, segment),
                                        LogRecoveryMode::kTolerateTornTail);
    std::map<std::string, std::string> rows;
    const std::unique_ptr<leveldb::Iterator> row(database.value()->NewIterator(read_options()));
    for (row->SeekToFirst(); row->Valid(); row->Next()) rows[row->key().ToString()] = row->value().ToString();
    return rows;
  }

  testing::FaultEnv disk_;
  LogOnDisk log_{disk_};
  Model model_;
};

TEST_F(LogStoreTest, ANewLogIsEmpty) {
  EXPECT_EQ(difference(log_.store(), model_), "");
  EXPECT_EQ(log_.store().initial_state().last, Index(0));
  expect_model_after_reopening();
}

TEST_F(LogStoreTest, KeepsEntriesAndTheHardState) {
  const Membership members{
      .voters = {NodeId(1), NodeId(2)}, .outgoing = {NodeId(3)}, .learners = {NodeId(4)}};
  run(LogBatch{.hard_state = HardState{Term(3), NodeId(0xfedcba9876543210)},
               .entries = {entry(1, 1, "", EntryType::kNoop), entry(2, 3, "command"),
                           entry(3, 3, std::string(100'000, 'c')),
                           entry(4, 3, encode_membership(members), EntryType::kConfiguration)}});
  expect_model_after_reopening();
  EXPECT_EQ(log_.store().initial_state().configurations, (std::vector<Configuration>{{Index(4), members}}));
  EXPECT_GT(log_.store().initial_state().payload_bytes, 100'000U);
  run(LogBatch{.hard_state = HardState{Term(4), std::nullopt}});
  expect_model_after_reopening();
}

TEST_F(LogStoreTest, EntersTheTermOfABaseFromAnotherMemberWithoutAVote) {
  run(LogBatch{.hard_state = HardState{Term(2), NodeId(1)}, .entries = {entry(1, 2, "a")}});
  run(EntryId{Index(7), Term(5)});
  expect_model_after_reopening();
  EXPECT_EQ(log_.store().initial_state().hard_state, (HardState{Term(5), std::nullopt}));
  fill(1, 5);
  expect_model_after_reopening();
}

TEST_F(LogStoreTest, KeepsTheCommitIndexUntilItIsReplaced) {
  run(LogBatch{.entries = {entry(1, 1, "a"), entry(2, 1, "b"), entry(3, 1, "c")}, .commit = Index(1)});
  expect_model_after_reopening();
  EXPECT_EQ(log_.store().initial_state().commit, Index(1));
  fill(1);
  run(EntryId{Index(2), Term(1)});
  expect_model_after_reopening();
  EXPECT_EQ(log_.store().initial_state().commit, Index(2)) << "only committed entries are truncated";
}

TEST_F(LogStoreTest, KeepsTheProgressOfTheVotersWhenItsSegmentIsRemoved) {
  const StoredProgress stored{.voters = {{NodeId(2), {Index(1), Term(1)}}}, .forgotten = Index(7)};
  run(LogBatch{.entries = {entry(1, 1, "a")}, .stored = stored});
  for (std::uint64_t i = 2; i <= 30; ++i) append({entry(i, 1, std::string(10'000, 'x'))});
  run(EntryId{Index(30), Term(1)});
  for (int start = 0; start < 2; ++start) {
    expect_model_after_reopening();
    EXPECT_EQ(log_.store().initial_state().stored, stored);
  }
  run(LogBatch{.entries = {entry(31, 1, "a")}, .stored = StoredProgress()});
  expect_model_after_reopening();
  EXPECT_EQ(log_.store().initial_state().stored, StoredProgress());
}

TEST_F(LogStoreTest, ReadStopsAtTheSizeLimitButReturnsAtLeastOneEntry) {
  append({entry(1, 1, std::string(10, 'a')), entry(2, 1, std::string(10, 'b')),
          entry(3, 1, std::string(10, 'c'))});
  const LogStore& store = log_.store();
  EXPECT_EQ(store.read(Index(1), Index(3), 0)->size(), 1U);
  EXPECT_EQ(store.read(Index(1), Index(3), 19)->size(), 1U);
  EXPECT_EQ(store.read(Index(1), Index(3), 20)->size(), 2U);
  EXPECT_EQ(store.read(Index(2), Index(3), 1'000)->front().index, Index(2));
  EXPECT_EQ(store.read(Index(2), Index(2), 1'000)->size(), 1U);
}

TEST_F(LogStoreTest, TheErrorOfReadNamesTheMissingEntry) {
  fill(3);
  const auto read = log_.store().read(Index(2), Index(9), 1'000);
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().code, ErrorCode::kCorruption);
  EXPECT_EQ(read.error().text(), testing::kLogPath + ": entry 4: is missing");
}

TEST_F(LogStoreTest, FilesAreRemovedWhenAllTheirEntriesAreTruncated) {
  for (std::uint64_t i = 1; i <= 30; ++i) append({entry(i, 1, std::string(10'000, 'x'))});
  EXPECT_EQ(log_files(), 5U);
  run(EntryId{Index(6), Term(1)});
  EXPECT_EQ(log_files(), 5U) << "entry 7 is in the first file";
  run(EntryId{Index(7), Term(1)});
  EXPECT_EQ(log_files(), 4U);
  run(EntryId{Index(30), Term(1)});
  EXPECT_EQ(log_files(), 1U);
  expect_model_after_reopening();
  append({entry(31, 1, "x")});
  expect_model_after_reopening();
}

TEST_F(LogStoreTest, FilesThatCouldNotBeRemovedAreRemovedWhenTheLogIsOpened) {
  for (std::uint64_t i = 1; i <= 10; ++i) append({entry(i, 1, std::string(10'000, 'x'))});
  disk_.fail_step(0, "Input/output error", testing::FaultEnv::StepKind::kOther);
  run(EntryId{Index(10), Term(1)});
  EXPECT_FALSE(log_.run(LogBatch{.hard_state = HardState{Term(9), std::nullopt}}));
  EXPECT_EQ(log_files(), 2U);
  expect_model_after_reopening();
  EXPECT_EQ(log_files(), 1U);
}

TEST_F(LogStoreTest, AConflictReplacesTheSuffix) {
  fill(10, 1);
  append({entry(4, 2, "new 4"), entry(5, 2, "new 5")});
  EXPECT_EQ(log_.store().read(Index(4), Index(5), 1'000)->back().bytes(), "new 5");
  expect_model_after_reopening();
  fill(3, 2);
  append({entry(1, 5, "from the first on")});
  expect_model_after_reopening();
}

TEST_F(LogStoreTest, AppendsAfterATruncation) {
  fill(20);
  run(EntryId{Index(7), Term(1)});
  expect_model_after_reopening();
  fill(3, 2);
  append({entry(8, 3, "right behind the base")});
  run(EntryId{Index(8), Term(3)});
  expect_model_after_reopening();
  fill(2, 4);
  expect_model_after_reopening();
}

TEST_F(LogStoreTest, TruncatingAgainChangesNothing) {
  fill(5);
  run(EntryId{Index(3), Term(1)});
  ASSERT_TRUE(log_.run(EntryId{Index(2), Term(1)}));
  ASSERT_TRUE(log_.run(EntryId{Index(3), Term(1)}));
  expect_model_after_reopening();
}

TEST_F(LogStoreTest, ASnapshotFromAnotherMemberReplacesTheLog) {
  fill(5);
  run(EntryId{Index(100), Term(7)});
  expect_model_after_reopening();
  append({entry(101, 7, "behind the snapshot")});
  expect_model_after_reopening();
  // An entry with the index of the base, but of another term, is not the base either.
  fill(4, 7);
  run(EntryId{Index(103), Term(9)});
  expect_model_after_reopening();
  fill(2, 9);
  expect_model_after_reopening();
}

TEST_F(LogStoreTest, AnEmptyBatchWritesNothing) {
  const std::uint64_t before = disk_.steps();
  ASSERT_TRUE(log_.store().append({}));
  EXPECT_EQ(disk_.steps(), before);
}

TEST_F(LogStoreTest, EachSegmentIsADatabaseWithoutTables) {
  for (std::uint64_t i = 1; i <= 30; ++i) append({entry(i, 1, std::string(10'000, 'x'))});
  for (const std::string& path : disk_.files()) EXPECT_FALSE(path.ends_with(".ldb")) << path;
  Index next(1);
  const SegmentList list = read_segment_list(disk_, testing::kLogPath).value().value();
  for (const std::uint64_t segment : list.numbers) {
    for (const auto& [key, value] : rows_of(segment)) {
      if (!key.starts_with(kEntryPrefix)) continue;
      EXPECT_EQ(decode_entry(next, value).value().entry.bytes(), model_.entries.at(next).bytes());
      next = next.next();
    }
  }
  EXPECT_EQ(next, Index(31));
}

TEST_F(LogStoreTest, EntriesAreFoundAtEveryPlaceInABlock) {
  // Each time the batch is a byte longer, so some end in the last bytes of a block, where LevelDB pads it.
  for (std::size_t bytes = 32'430; bytes < 32'510; ++bytes) {
    log_.close();
    disk_.restore({});
    ASSERT_TRUE(log_.open());
    ASSERT_TRUE(log_.run(LogBatch{.entries = {entry(1, 1, std::string(bytes, 'x'))}}));
    ASSERT_TRUE(log_.run(LogBatch{.entries = {entry(2, 1, "after")}}));
    const auto read = log_.store().read(Index(1), Index(2), SIZE_MAX);
    ASSERT_TRUE(read) << bytes << ": " << read.error().text();
    EXPECT_EQ(read->back().bytes(), "after");
  }
}

TEST_F(LogStoreTest, ReadingAClosedSegmentReadsOnlyTheEntry) {
  for (std::uint64_t i = 1; i <= 30; ++i) append({entry(i, 1, std::string(10'000, 'x'))});
  const std::uint64_t steps = disk_.steps();
  const std::uint64_t reads = disk_.reads();
  ASSERT_TRUE(log_.store().read(Index(3), Index(3), SIZE_MAX));
  EXPECT_EQ(disk_.steps(), steps) << "no file is opened";
  EXPECT_EQ(disk_.reads(), reads + 1);
}

TEST_F(LogStoreTest, AnAppendDoesNotWaitForTheNextSegment) {
  for (std::uint64_t i = 1; i <= 40; ++i) {
    const Step step = LogBatch{.entries = {entry(i, 1, std::string(10'000, 'x'))}};
    const std::uint64_t syncs = disk_.syncs();
    ASSERT_TRUE(log_.store().append(std::get<LogBatch>(step)));
    EXPECT_EQ(disk_.syncs(), syncs + 1) << i;
    model_.apply(step);
    if (i % 20 == 0) testing::FaultEnv::run_background();
    EXPECT_EQ(log_files(), 1 + i / 20) << i;
  }
  expect_model_after_reopening();
}

TEST_F(LogStoreTest, RestartsAddNoSegments) {
  for (int i = 0; i < 10; ++i) {
    fill(1);
    expect_model_after_reopening();
  }
  EXPECT_EQ(log_files(), 1U);
}

TEST_F(LogStoreTest, ReplacedEntriesOfAnOlderSegmentDoNotReturn) {
  for (std::uint64_t i = 1; i <= 8; ++i) append({entry(i, 1, std::string(10'000, 'x'))});
  append({entry(4, 2, "replaces the end of the first segment")});
  expect_model_after_reopening();
  expect_model_after_reopening();
  run(EntryId{Index(2), Term(3)});
  expect_model_after_reopening();
  expect_model_after_reopening();
}

TEST_F(LogStoreTest, AnInterruptedConversionHasWrittenNoSegmentUnlessOlderReleasesRefuseTheLog) {
  begin_single_database();
  fill(5);
  log_.close();
  const auto before = disk_.image();
  Random random(1);
  bool is_complete = false;
  for (std::uint64_t step = 0; !is_complete; ++step) {
    SCOPED_TRACE(step);
    disk_.restore(before);
    disk_.cut_power(step);
    is_complete = log_.open().has_value();
    log_.close();
    disk_.power_on(random);
    EXPECT_TRUE(log_files() == 0 || rows_of(kRootSegment).at(std::string(kVersionKey)) == "\x02");
    expect_model_after_reopening();
    log_.close();
  }
}

TEST_F(LogStoreTest, ASingleDatabaseIsContinuedWithSegmentsAndEmptiedWhenItIsNoLongerNeeded) {
  begin_single_database();
  for (std::uint64_t i = 1; i <= 60; ++i) append({entry(i, 1, std::string(10'000, 'x'))});
  expect_model_after_reopening();
  fill(3);
  append({entry(59, 2, "replaces entries of both")});
  EXPECT_EQ(log_files(), 1U);
  EXPECT_EQ(log_.store().read(Index(58), Index(59), SIZE_MAX)->back().term, Term(2));
  EXPECT_EQ(rows_of(kRootSegment).at(std::string(kVersionKey)), "\x02") << "older versions must refuse it";
  expect_model_after_reopening();
  run(EntryId{Index(58), Term(1)});
  expect_model_after_reopening();
  EXPECT_EQ(rows_of(kRootSegment).size(), 1U);
  std::size_t bytes = 0;
  for (const auto& [path, content] : disk_.image()) bytes += content.size();
  EXPECT_LT(bytes, 10'000U);
}

TEST_F(LogStoreTest, RandomOperationsWithRestartsLoseNothing) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    begin_single_database();
    std::uint64_t number = 0;
    for (const Step& step : make_script(seed, 150, 4'000)) {
      if (number == (seed - 1) * 35) expect_model_after_reopening();
      run(step);
      if (++number % 25 == 0 && number > (seed - 1) * 35) expect_model_after_reopening();
    }
    expect_model_after_reopening();
  }
}

TEST_F(LogStoreTest, RemembersTheTermsThatItNoLongerHas) {
  const auto reopened = [&] {
    EXPECT_TRUE(log_.open());
    return log_.store().initial_state().term_starts;
  };
  for (const std::uint64_t term : {1, 2, 3}) fill(2, term);
  const std::vector<TermStart> all = reopened();
  ASSERT_EQ(all.size(), 3U);
  EXPECT_EQ(all[1], (TermStart{Index(3), Term(2), Term(1), entry(3, 2, "payload 0").time}));
  ASSERT_TRUE(log_.store().keep_term_starts({all[0], all[1]}));
  EXPECT_EQ(reopened(), all) << "the truncation has not happened";
  ASSERT_TRUE(log_.store().truncate_prefix({Index(4), Term(2)}));
  EXPECT_EQ(reopened(), all);
  for (const std::string& path : disk_.files()) {
    if (path.ends_with("/TERMS")) disk_.set_content(path, disk_.content(path).replace(1, 1, "x"));
  }
  EXPECT_EQ(reopened(), std::vector{all[2]}) << "a damaged file is ignored";
}

}  // namespace
}  // namespace raft
