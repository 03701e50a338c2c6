#include <gtest/gtest.h>
#include <leveldb/db.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "libraft/base/random.h"
#include "libraft/disk/crc32c.h"
#include "libraft/disk/database.h"
#include "libraft/disk/log_format.h"
#include "tests/support/fault_env.h"

namespace raft {
namespace {

/// A log file that LevelDB itself has written, with one batch for each value, and the offsets at which the
/// records end.
struct TestLog {
  std::string file;
  std::vector<std::uint64_t> ends;
};

TestLog make_log(const std::vector<std::string>& values) {
  testing::FaultEnv env;
  leveldb::Options options;
  options.create_if_missing = true;
  options.env = &env;
  leveldb::DB* raw = nullptr;
  EXPECT_TRUE(leveldb::DB::Open(options, "/db", &raw).ok());
  const std::unique_ptr<leveldb::DB> database(raw);
  TestLog log;
  for (const std::string& value : values) {
    EXPECT_TRUE(database->Put({}, "k", value).ok());
    log.file = env.content("/db/000003.log");
    log.ends.push_back(log.file.size());
  }
  return log;
}

/// Random bytes that end with the end mark of the raft log.
std::string random_bytes(std::size_t bytes, std::uint64_t seed) {
  Random random(seed);
  std::string out;
  for (std::size_t i = 0; i < bytes; ++i) out.push_back(static_cast<char>(random.next()));
  out.back() = '\xa5';
  return out;
}

TestLog small_log() {
  return make_log({random_bytes(30, 1), random_bytes(200, 2), random_bytes(1500, 3)});
}

LogTail read(const std::string& file) {
  return read_log_tail(file, RecordEnd::kNeverZero);
}

TEST(LogTail, IsTheSameWithoutThePreallocatedSpace) {
  const std::string log = make_log({random_bytes(100, 1), random_bytes(100'000, 2)}).file;
  const std::string zeros(10 * kLogBlockBytes + 5, '\0');
  testing::FaultEnv env;
  for (const std::string& used : {std::string(), log, log.substr(0, kLogBlockBytes), log.substr(0, 50'000),
                                  log + zeros + "x", log + zeros + log}) {
    ASSERT_TRUE(leveldb::WriteStringToFile(&env, used + zeros, "/000003.log").ok());
    std::string bytes = "old";
    ASSERT_TRUE(read_log_file(env, "/000003.log", bytes).ok());
    EXPECT_TRUE(bytes.starts_with(used));
    EXPECT_LE(bytes.size(), used.size() + 2 * kLogBlockBytes);
    const auto fields = [](const LogTail& tail) {
      return std::tuple(tail.valid_bytes, tail.used_bytes, tail.damaged_at, tail.torn, tail.unwritten);
    };
    EXPECT_EQ(fields(read(bytes)), fields(read(used + zeros)));
  }
}

TEST(LogTail, ReadsWhatLevelDbWrote) {
  const TestLog log =
      make_log({random_bytes(10, 1), random_bytes(100'000, 2), random_bytes(32'768, 3), random_bytes(1, 4)});
  std::vector<std::uint64_t> begins;
  std::vector<std::size_t> sizes;
  const LogTail tail =
      read_log_tail(log.file, RecordEnd::kNeverZero, [&](std::string_view record, std::uint64_t begin) {
        begins.push_back(begin);
        sizes.push_back(record.size());
      });
  EXPECT_EQ(tail.valid_bytes, log.file.size());
  EXPECT_FALSE(tail.damaged_at);
  ASSERT_EQ(sizes.size(), 4U);
  EXPECT_GT(sizes[1], 100'000U);
  EXPECT_EQ(begins, (std::vector<std::uint64_t>{0, log.ends[0], log.ends[1], log.ends[2]}));
}

TEST(LogTail, AWriteThatLacksOneBitOfItsBlockIsTornOnlyIfTheNextBlockIsMissing) {
  const TestLog log = make_log({random_bytes(100, 1), std::string(2 * kLogBlockBytes, '\x01') + '\xa5'});
  for (const std::uint64_t block_end : {kLogBlockBytes, 2 * kLogBlockBytes}) {
    const LogTail cut = read(log.file.substr(0, block_end - 1) + std::string(100, '\0'));
    EXPECT_TRUE(cut.torn) << block_end;
    EXPECT_EQ(cut.valid_bytes, log.ends[0]);
    std::string flipped = log.file;
    flipped[block_end - 1] = '\0';
    EXPECT_TRUE(read(flipped).damaged_at && !read(flipped).torn) << block_end;
  }
}

TEST(LogTail, AFlippedTypeOfTheLastRecordOfABlockIsDamage) {
  const std::size_t overhead = make_log({std::string(20'000, 'x')}).file.size() - 20'000;
  std::string file = make_log({std::string(kLogBlockBytes - overhead - 1, 'x') + '\0'}).file;
  ASSERT_EQ(file.size(), kLogBlockBytes);
  file[kLogHeaderBytes - 1] ^= 2;  // a whole record now seems to be the middle of one
  const LogTail tail = read_log_tail(file, RecordEnd::kAnyByte);
  EXPECT_TRUE(tail.damaged_at && !tail.torn);
}

TEST(LogTail, ZerosAfterTheLastRecordAreIgnored) {
  const TestLog log = small_log();
  const LogTail tail = read(log.file + std::string(100'000, '\0'));
  EXPECT_EQ(tail.valid_bytes, log.file.size());
  EXPECT_FALSE(tail.damaged_at);
}

TEST(LogTail, ALastRecordTruncatedAtAnyByteIsTorn) {
  const TestLog log = small_log();
  const std::uint64_t start = log.ends[1];
  for (std::uint64_t keep = start + 1; keep < log.file.size(); ++keep) {
    for (const std::size_t zeros : {0U, 50'000U}) {
      const LogTail tail = read(log.file.substr(0, keep) + std::string(zeros, '\0'));
      EXPECT_EQ(tail.valid_bytes, start) << keep;
      // If all missing bytes are zeros, no record seems to have been begun.
      EXPECT_TRUE(!tail.damaged_at || tail.torn) << keep << " zeros " << zeros;
    }
  }
}

TEST(LogTail, ALastRecordOfManyBlocksTruncatedAnywhereIsTorn) {
  const TestLog log = make_log({random_bytes(100, 1), random_bytes(100'000, 2)});
  const std::uint64_t start = log.ends[0];
  Random random(7);
  for (int round = 0; round < 300; ++round) {
    const std::uint64_t keep = start + 1 + random.below(log.file.size() - start - 1);
    for (const std::size_t zeros : {0U, 150'000U}) {
      const LogTail tail = read(log.file.substr(0, keep) + std::string(zeros, '\0'));
      EXPECT_EQ(tail.valid_bytes, start);
      EXPECT_TRUE(tail.torn) << keep << " zeros " << zeros;
    }
  }
}

TEST(LogTail, ALastRecordWithAnySectorsMissingIsTorn) {
  const TestLog log = make_log({random_bytes(100, 1), random_bytes(40'000, 2)});
  const std::uint64_t start = log.ends[0];
  Random random(11);
  for (int round = 0; round < 500; ++round) {
    std::string file = log.file;
    bool lost = false;
    for (std::uint64_t at = start; at < file.size();) {
      const std::uint64_t end = std::min<std::uint64_t>((at / 512 + 1) * 512, file.size());
      if (random.below(4) == 0) {
        std::fill(file.begin() + static_cast<long>(at), file.begin() + static_cast<long>(end), '\0');
        lost = true;
      }
      at = end;
    }
    if (!lost) continue;
    const LogTail tail = read(file + std::string(10'000, '\0'));
    EXPECT_EQ(tail.valid_bytes, start) << round;
    EXPECT_TRUE(!tail.damaged_at || tail.torn) << round;
  }
}

TEST(LogTail, AFlippedBitAnywhereIsDamageAndNeverATornTail) {
  const TestLog log = small_log();
  for (const std::size_t zeros : {0U, 40'000U}) {
    for (std::size_t bit = 0; bit < log.file.size() * 8; bit += 3) {
      std::string file = log.file + std::string(zeros, '\0');
      file[bit / 8] = static_cast<char>(file[bit / 8] ^ (1 << (bit % 8)));
      const LogTail tail = read(file);
      ASSERT_TRUE(tail.damaged_at) << "bit " << bit;
      ASSERT_FALSE(tail.torn) << "bit " << bit << " zeros " << zeros;
    }
  }
}

TEST(LogTail, AFlippedBitInALastRecordFullOfZerosIsDamage) {
  const TestLog log = make_log({random_bytes(30, 1), std::string(5'000, '\0') + "end"});
  for (std::size_t bit = log.ends[0] * 8; bit < log.file.size() * 8; bit += 37) {
    std::string file = log.file + std::string(8'192, '\0');
    file[bit / 8] = static_cast<char>(file[bit / 8] ^ (1 << (bit % 8)));
    const LogTail tail = read(file);
    ASSERT_TRUE(tail.damaged_at && !tail.torn) << "bit " << bit;
  }
}

TEST(LogTail, AFlippedBitInTheZerosAfterTheLastRecordIsHarmless) {
  const TestLog log = small_log();
  for (std::size_t at = 0; at < 2'000; ++at) {
    std::string file = log.file + std::string(70'000, '\0');
    file[log.file.size() + at * 35] ^= '\x10';
    const LogTail tail = read(file);
    EXPECT_EQ(tail.valid_bytes, log.file.size());
    EXPECT_TRUE(tail.torn) << at;
  }
}

TEST(LogTail, DamageBeforeACompleteRecordIsNotATornTail) {
  const TestLog log = small_log();
  for (const std::size_t record : {0U, 1U}) {
    const std::uint64_t start = record == 0 ? 0 : log.ends[record - 1];
    for (std::uint64_t keep = start; keep < log.ends[record]; ++keep) {
      std::string file = log.file;
      std::fill(file.begin() + static_cast<long>(keep), file.begin() + static_cast<long>(log.ends[record]),
                '\0');
      const LogTail tail = read(file);
      if (tail.valid_bytes == log.file.size()) continue;  // the overwritten bytes were zeros already
      EXPECT_EQ(tail.valid_bytes, start);
      EXPECT_TRUE(tail.damaged_at && !tail.torn) << "record " << record << " from byte " << keep;
    }
  }
}

TEST(LogTail, ADamagedRecordInAnEarlierBlockIsNotATornTail) {
  TestLog log = make_log(
      {random_bytes(40'000, 1), random_bytes(100, 2), random_bytes(40'000, 3), random_bytes(100, 4)});
  std::string flipped = log.file;
  std::fill_n(log.file.begin() + 1'000, 2'000, '\0');
  const LogTail tail = read(log.file);
  EXPECT_EQ(tail.valid_bytes, 0U);
  EXPECT_TRUE(tail.damaged_at && !tail.torn);
  EXPECT_TRUE(tail.unwritten);
  flipped[1'000] ^= '\x01';
  EXPECT_TRUE(read(flipped).damaged_at && !read(flipped).unwritten);
}

TEST(LogTail, ATornRecordMayContainALogFile) {
  const TestLog inner = small_log();
  const TestLog log = make_log({random_bytes(30, 1), inner.file + "end"});
  const LogTail tail = read(log.file.substr(0, log.file.size() - 2) + std::string(4'096, '\0'));
  EXPECT_EQ(tail.valid_bytes, log.ends[0]);
  EXPECT_TRUE(tail.torn);
}

TEST(LogTail, RandomBytesNeverReadOutOfBounds) {
  Random random(5);
  for (int round = 0; round < 2'000; ++round) {
    std::string file = random_bytes(1 + random.below(200), random.next());
    for (char& c : file) c = static_cast<char>(c & 0x07);
    const LogTail tail = read(file);
    EXPECT_LE(tail.valid_bytes, file.size());
  }
}

}  // namespace
}  // namespace raft
