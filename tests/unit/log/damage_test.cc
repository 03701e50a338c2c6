// Damaged files: a log either opens with exactly the content that was written, or it is refused.
#include <gtest/gtest.h>
#include <leveldb/db.h>
#include <leveldb/write_batch.h>

#include <algorithm>

#include "libraft/disk/database.h"
#include "libraft/disk/log_format.h"
#include "libraft/log/record.h"
#include "libraft/log/recover.h"
#include "tests/support/log_script.h"

namespace raft {
namespace {

using testing::difference;
using testing::entry;
using testing::kLogPath;
using testing::LogOnDisk;
using testing::Model;
using testing::Step;

class LogDamage : public ::testing::Test {
 protected:
  void write(int entries, std::size_t file_bytes = 64U << 10U) {
    LogOnDisk log(disk_, file_bytes);
    ASSERT_TRUE(has_segments_ ? log.open() : log.open_as_older_release());
    for (int i = 0; i < entries; ++i) {
      const std::uint64_t next = model_.last().value() + 1;
      const Step step = LogBatch{.hard_state = HardState{Term(1 + next / 3), NodeId(1)},
                                 .entries = {entry(next, 1 + next / 3, "payload " + std::to_string(next))}};
      ASSERT_TRUE(log.run(step));
      model_.apply(step);
      before_last_ = last_size_;
      last_size_ = disk_.content(newest_log()).size();
    }
  }

  [[nodiscard]] std::string newest_log() const {
    std::string newest;
    for (const std::string& path : disk_.files())
      if (path.ends_with(".log")) newest = path;
    return newest;
  }

  /// Opens the log after flipping one bit of `path`. It must be refused as damaged, or contain exactly what
  /// was written.
  void flip(const std::string& path, std::size_t bit) {
    std::string bytes = image_.at(path);
    bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << (bit % 8)));
    disk_.restore(image_);
    disk_.set_content(path, bytes);
    const auto damaged = disk_.image();
    LogOnDisk log(disk_);
    const auto opened = log.open();
    const std::string context = path + " bit " + std::to_string(bit);
    if (opened) {
      EXPECT_EQ(difference(log.store(), model_), "") << context;
      ++harmless_;
      return;
    }
    ++refused_;
    EXPECT_TRUE(opened.error().code == ErrorCode::kCorruption || opened.error().code == ErrorCode::kMismatch)
        << context << ": " << opened.error().text();
    EXPECT_TRUE(disk_.image() == damaged) << context << ": the damaged log was changed";
  }

  /// Writes the newest segment again, with the changes that `action` makes to it.
  template <class Change>
  void change_segment(Change action) {
    testing::FaultEnv scratch;
    const auto database =
        open_database(database_options(&scratch), "/copy", LogRecoveryMode::kTolerateTornTail).value();
    read_log_tail(disk_.content(newest_log()), RecordEnd::kNeverZero, [&](std::string_view record, auto) {
      leveldb::WriteBatch batch;
      read_write_batch(record, [&](std::string_view key, std::optional<std::string_view> value) {
        value ? batch.Put(std::string(key), std::string(*value)) : batch.Delete(std::string(key));
      });
      ASSERT_TRUE(database->Write({}, &batch).ok());
    });
    action(*database);
    disk_.set_content(newest_log(), scratch.content("/copy/000003.log"));
  }

  /// Opens the database that was written last directly, and passes it to `action`.
  template <class Change>
  void change(Change action) {
    if (has_segments_) return change_segment(action);
    FailStopEnv env(&disk_);
    auto database = open_database(database_options(&env), kLogPath, LogRecoveryMode::kTolerateTornTail);
    ASSERT_TRUE(database);
    action(**database);
  }

  /// LevelDB moves the entries of a single database to a table.
  void move_to_table() {
    change([](leveldb::DB&) {});
    const auto files = disk_.files();
    ASSERT_TRUE(std::ranges::any_of(files, [](const std::string& path) { return path.ends_with(".ldb"); }));
  }

  void flip_every_byte() {
    image_ = disk_.image();
    for (const auto& [path, bytes] : image_) {
      for (std::size_t at = 0; at < bytes.size(); ++at) flip(path, at * 8 + at % 8);
    }
    EXPECT_GT(refused_, 10 * harmless_);
  }

  void expect_refused(ErrorCode code, const std::string& place) {
    const auto before = disk_.image();
    LogOnDisk log(disk_);
    const auto opened = log.open();
    ASSERT_FALSE(opened);
    EXPECT_EQ(opened.error().code, code);
    EXPECT_NE(opened.error().text().find(place), std::string::npos) << opened.error().text();
    EXPECT_TRUE(disk_.image() == before) << "the log was changed";
  }

  testing::FaultEnv disk_;
  Model model_;
  std::size_t before_last_ = 0;
  std::size_t last_size_ = 0;
  std::map<std::string, std::string> image_;
  int refused_ = 0;
  int harmless_ = 0;
  bool has_segments_ = true;
};

class SingleDatabaseDamage : public LogDamage {
 protected:
  SingleDatabaseDamage() { has_segments_ = false; }
};

/// The parameter says whether the log has segments.
class AnyLogDamage : public LogDamage, public ::testing::WithParamInterface<bool> {
 protected:
  AnyLogDamage() { has_segments_ = GetParam(); }
};
INSTANTIATE_TEST_SUITE_P(WithAndWithoutSegments, AnyLogDamage, ::testing::Bool());

TEST_F(LogDamage, AFlippedBitInAnyFileIsDetectedOrHarmless) {
  write(8, 500);
  const auto files = disk_.files();
  EXPECT_GE(std::ranges::count_if(files, [](const std::string& path) { return path.ends_with(".log"); }), 4);
  flip_every_byte();
}

TEST_F(SingleDatabaseDamage, AFlippedBitInALogOfAnOlderVersionIsDetectedOrHarmless) {
  write(4);
  move_to_table();
  flip_every_byte();
}

TEST_F(SingleDatabaseDamage, AnInterruptedStartLosesNothing) {
  write(20);
  change([](leveldb::DB& database) {
    std::string version;
    ASSERT_TRUE(database.Get({}, std::string(kVersionKey), &version).ok());
    ASSERT_TRUE(database.Put({}, std::string(kVersionKey), version).ok());
  });
  // The last write of the older version was interrupted as well.
  const std::string records = disk_.content(newest_log());
  disk_.set_content(newest_log(), records + records.substr(0, 20));
  image_ = disk_.image();
  Random random(5);
  for (std::uint64_t step = 0;; ++step) {
    disk_.restore(image_);
    disk_.cut_power(step);
    const bool is_complete = LogOnDisk(disk_).open().has_value();
    disk_.power_on(random);
    for (int i = 0; i < 3; ++i) {
      LogOnDisk log(disk_);
      const auto opened = log.open();
      ASSERT_TRUE(opened) << "step " << step << ", start " << i << ": " << opened.error().text();
      ASSERT_EQ(difference(log.store(), model_), "") << "step " << step;
    }
    if (is_complete) break;
  }
}

TEST_F(LogDamage, StartsThatFailAgainAndAgainLeaveOneCopy) {
  write(4);
  for (std::uint64_t step = 0;; ++step) {
    disk_.fail_step(step, "No space left on device", testing::FaultEnv::StepKind::kSync);
    const bool is_complete = LogOnDisk(disk_).open().has_value();
    disk_.restart_process();
    const auto copies = std::ranges::count_if(
        disk_.image(), [](const auto& file) { return file.second.contains("payload 4"); });
    ASSERT_TRUE(copies == 1 || copies == 2) << "step " << step << ": " << copies;
    if (is_complete) break;
  }
  LogOnDisk log(disk_);
  ASSERT_TRUE(log.open());
  EXPECT_EQ(difference(log.store(), model_), "");
}

TEST_F(LogDamage, AnEmptiedLogIsNotTakenForANewOne) {
  write(3);
  const std::string records = disk_.content(newest_log());
  disk_.set_content(newest_log(), "");
  expect_refused(ErrorCode::kCorruption, newest_log() + ": was emptied after it had been written");
  disk_.set_content(newest_log(), records.substr(0, 40));
  expect_refused(ErrorCode::kCorruption, "segment-000001: the log ends with change 0");
}

TEST_F(LogDamage, AnEmptiedNewestSegmentIsRefusedAlthoughTheOthersAreComplete) {
  write(7, 500);
  ASSERT_TRUE(newest_log().contains("segment-000003"));
  for (const std::size_t zeros : {0U, 40'000U}) {
    disk_.set_content(newest_log(), std::string(zeros, '\0'));
    expect_refused(ErrorCode::kCorruption, "may have contained acknowledged entries");
  }
}

TEST_P(AnyLogDamage, AnEmptyLogFileAfterTheNewestOneIsIgnored) {
  write(7, 500);
  image_ = disk_.image();
  const std::string next = newest_log().substr(0, newest_log().rfind('/')) + "/000099.log";
  for (const std::size_t zeros : {0U, 40'000U}) {
    auto files = image_;
    files[next] = std::string(zeros, '\0');
    disk_.restore(files);
    EXPECT_TRUE(verify_log(disk_, kLogPath));
    LogOnDisk log(disk_);
    const auto opened = log.open();
    ASSERT_TRUE(opened) << opened.error().text();
    EXPECT_EQ(difference(log.store(), model_), "");
  }
}

TEST_F(LogDamage, ASecondLogFileWithContentIsRefused) {
  write(3);
  auto files = disk_.image();
  const std::string next = kLogPath + "/segment-000001/000099.log";
  files[next] = std::string(40'000, '\0') + "x";
  disk_.restore(files);
  expect_refused(ErrorCode::kCorruption, next);
}

TEST_F(SingleDatabaseDamage, AnEmptiedLogIsNotTakenForANewOne) {
  write(3);
  disk_.set_content(newest_log(), "");
  EXPECT_FALSE(verify_log(disk_, kLogPath).value().is_new);
}

TEST_F(LogDamage, AMissingSegmentOrListOrRootIsDetected) {
  write(7, 500);
  const auto before = disk_.image();
  ASSERT_TRUE(newest_log().contains("segment-000003"));
  for (const std::string part :
       {"segment-000001", "segment-000002", "segment-000003", "segment-", "SEGMENTS"}) {
    auto rest = before;
    std::erase_if(rest, [&](const auto& file) { return file.first.contains(part); });
    disk_.restore(rest);
    expect_refused(ErrorCode::kCorruption, part);
    expect_refused(ErrorCode::kCorruption, "is missing");
  }
  auto rest = before;
  std::erase_if(rest, [](const auto& file) {
    return !file.first.contains("/segment-") && !file.first.contains("/SEGMENTS");
  });
  disk_.restore(rest);
  expect_refused(ErrorCode::kCorruption, "CURRENT is missing");
}

TEST_F(LogDamage, ATornBatchBeforeTheNextSegmentIsDamage) {
  write(7, 500);
  const std::string path = kLogPath + "/segment-000001/000003.log";
  disk_.set_content(path, disk_.content(path).substr(0, disk_.content(path).size() - 1));
  expect_refused(ErrorCode::kCorruption, path + ": damaged at byte ");
}

TEST_P(AnyLogDamage, AMissingLogFileIsDetected) {
  write(12, 500);
  const auto before = disk_.image();
  for (const auto& [path, bytes] : before) {
    if (!path.ends_with(".log")) continue;
    disk_.restore(before);
    ASSERT_TRUE(disk_.RemoveFile(path).ok());
    expect_refused(ErrorCode::kCorruption, "missing");
  }
}

TEST_P(AnyLogDamage, ALastBatchTornAtAnyByteIsRemoved) {
  write(5);
  image_ = disk_.image();
  const std::string path = newest_log();
  Model without = model_;
  without.entries.erase(model_.last());
  without.hard_state = {without.entries.rbegin()->second.term, NodeId(1)};
  for (std::size_t keep = before_last_; keep < last_size_; ++keep) {
    for (const std::size_t zeros : {0U, 30'000U}) {
      disk_.restore(image_);
      disk_.set_content(path, image_.at(path).substr(0, keep) + std::string(zeros, '\0'));
      LogOnDisk log(disk_);
      const auto opened = log.open();
      ASSERT_TRUE(opened) << keep << ": " << opened.error().text();
      ASSERT_EQ(difference(log.store(), without), "") << keep;
    }
  }
}

TEST_P(AnyLogDamage, ATornBatchBeforeACompleteOneIsDamage) {
  write(5);
  std::string bytes = disk_.content(newest_log());
  std::fill(bytes.begin() + static_cast<long>(before_last_) - 30,
            bytes.begin() + static_cast<long>(before_last_), '\0');
  disk_.set_content(newest_log(), bytes);
  expect_refused(ErrorCode::kCorruption, newest_log() + ": damaged at byte ");
}

TEST_P(AnyLogDamage, AMissingEntryIsDetected) {
  write(9);
  change([](leveldb::DB& database) { ASSERT_TRUE(database.Delete({}, entry_key(Index(5))).ok()); });
  expect_refused(ErrorCode::kCorruption,
                 has_segments_ ? "entry 5: is missing; according to the state record, the last entry is 9"
                               : "entry 5: is missing; the next entry found is 6");
}

TEST_P(AnyLogDamage, AMissingLastEntryIsDetected) {
  write(9);
  change([](leveldb::DB& database) { ASSERT_TRUE(database.Delete({}, entry_key(Index(9))).ok()); });
  expect_refused(ErrorCode::kCorruption, "entry 9: is missing");
}

TEST_P(AnyLogDamage, AnEntryAfterTheLastOneIsDetected) {
  write(3);
  change([](leveldb::DB& database) {
    std::string last;
    ASSERT_TRUE(database.Get({}, entry_key(Index(3)), &last).ok());
    const auto decoded = decode_entry(Index(3), last);
    ASSERT_TRUE(decoded);
    std::string next;
    encode_entry(entry(4, 9, "came back"), decoded->hash, next);
    ASSERT_TRUE(database.Put({}, entry_key(Index(4)), next).ok());
  });
  expect_refused(ErrorCode::kCorruption, "entry 4: exists");
}

TEST_P(AnyLogDamage, AReappearedEntryIsDetected) {
  write(9);
  std::string old;
  change([&](leveldb::DB& database) { ASSERT_TRUE(database.Get({}, entry_key(Index(5)), &old).ok()); });
  {
    LogOnDisk log(disk_);
    ASSERT_TRUE(has_segments_ ? log.open() : log.open_as_older_release());
    ASSERT_TRUE(log.run(LogBatch{.entries = {entry(5, 9, "new 5"), entry(6, 9, "new 6")}}));
  }
  change([&](leveldb::DB& database) {
    std::string next;
    ASSERT_TRUE(database.Get({}, entry_key(Index(6)), &next).ok());
    ASSERT_TRUE(database.Put({}, entry_key(Index(5)), old).ok());
    ASSERT_TRUE(database.Put({}, entry_key(Index(6)), next).ok());
  });
  expect_refused(ErrorCode::kCorruption, "entry 6: does not follow the previous entry");
}

TEST_P(AnyLogDamage, AMisplacedEntryIsDetected) {
  write(5);
  change([](leveldb::DB& database) {
    std::string second;
    ASSERT_TRUE(database.Get({}, entry_key(Index(2)), &second).ok());
    ASSERT_TRUE(database.Put({}, entry_key(Index(3)), second).ok());
  });
  expect_refused(ErrorCode::kCorruption, "entry 3: contains entry 2");
}

TEST_P(AnyLogDamage, AReappearedStateRecordIsIgnored) {
  write(1);
  std::string old;
  change([&](leveldb::DB& database) { ASSERT_TRUE(database.Get({}, state_key(2), &old).ok()); });
  write(3);
  change([&](leveldb::DB& database) { ASSERT_TRUE(database.Put({}, state_key(2), old).ok()); });
  LogOnDisk log(disk_);
  ASSERT_TRUE(log.open());
  EXPECT_EQ(difference(log.store(), model_), "");
}

TEST_P(AnyLogDamage, AnUnknownKeyIsDetected) {
  write(1);
  for (const std::string key : {"a", "e/short", "s/", "z"}) {
    const auto before = disk_.image();
    change([&](leveldb::DB& database) { ASSERT_TRUE(database.Put({}, key, "x").ok()); });
    expect_refused(ErrorCode::kCorruption, "unknown");
    disk_.restore(before);
  }
}

TEST_P(AnyLogDamage, AnUnknownFormatIsRefusedAndNothingIsChanged) {
  write(2);
  change([](leveldb::DB& database) {
    ASSERT_TRUE(database.Put({}, std::string(kVersionKey), std::string(1, '\x03')).ok());
  });
  expect_refused(ErrorCode::kMismatch, "has format version 3; this version reads formats up to 2");
}

TEST_P(AnyLogDamage, AMissingFormatVersionIsDetected) {
  write(2);
  change([](leveldb::DB& database) { ASSERT_TRUE(database.Delete({}, std::string(kVersionKey)).ok()); });
  expect_refused(ErrorCode::kCorruption, ": has no format version");
}

TEST_F(SingleDatabaseDamage, AMissingTableIsDetected) {
  write(4);
  move_to_table();
  for (const std::string& path : disk_.files()) {
    if (!path.ends_with(".ldb")) continue;
    ASSERT_TRUE(disk_.RemoveFile(path).ok());
  }
  expect_refused(ErrorCode::kCorruption, "missing files");
}

TEST_P(AnyLogDamage, AMissingManifestIsNotTreatedAsANewLog) {
  write(4);
  for (const std::string& path : disk_.files()) {
    if (path.find("MANIFEST") == std::string::npos) continue;
    ASSERT_TRUE(disk_.RemoveFile(path).ok());
  }
  expect_refused(ErrorCode::kCorruption, "which is missing");
}

TEST_F(SingleDatabaseDamage, ADamagedTableIsNamed) {
  write(4);
  move_to_table();
  const auto before = disk_.image();
  for (const std::string& path : disk_.files()) {
    if (!path.ends_with(".ldb")) continue;
    std::string bytes = disk_.content(path);
    bytes[40] ^= '\x01';
    disk_.set_content(path, bytes);
    expect_refused(ErrorCode::kCorruption, path);
    disk_.restore(before);
  }
}

TEST_P(AnyLogDamage, VerifyReturnsTheContentAndChangesNothing) {
  write(9);
  disk_.set_content(newest_log(), disk_.content(newest_log()) + std::string("torn") + std::string(99, '\0'));
  const auto before = disk_.image();
  std::uint64_t visited = 0;
  const auto verified =
      verify_log(disk_, kLogPath, [&](const Entry& seen) { EXPECT_EQ(seen.index.value(), ++visited); });
  ASSERT_TRUE(verified) << verified.error().text();
  EXPECT_EQ(visited, 9U);
  EXPECT_EQ(verified->entries, 9U);
  EXPECT_EQ(verified->state.last, Index(9));
  EXPECT_EQ(verified->truncated_files.size(), 1U);
  EXPECT_TRUE(disk_.image() == before);
  EXPECT_EQ(verify_log(disk_, "/elsewhere").error().code, ErrorCode::kNotFound);
}

}  // namespace
}  // namespace raft
