// The requests in a log of etcd that a database lacks.
#include <filesystem>
#include <fstream>

#include "libkv/etcd/format.h"
#include "libkv/etcd/log_reader.h"
#include "libraft/base/bytes.h"
#include "libraft/disk/crc32c.h"
#include "tests/support/temporary_directory.h"
#include "tests/unit/etcd/bbolt/database_fixture.h"

namespace kv {
namespace {

enum Field : std::uint8_t { kPut = 4, kTxn = 6, kCompaction = 7, kLeaseGrant = 8 };

/// Writes the files of a log.
class LogOfEtcd {
 public:
  void add(std::uint64_t index, const std::string& request) {
    std::string entry;
    raft::ByteWriter writer(entry);
    writer.u8(1U << 3U);  // type: a request
    writer.varint(0);
    writer.u8(3U << 3U);
    writer.varint(index);
    writer.u8(4U << 3U | 2U);
    writer.bytes(request);
    add_record(2, entry);
  }
  /// A request of one kind, with a revision in its first field.
  void add(std::uint64_t index, Field kind, std::uint8_t revision = 1) {
    add(index, std::string({static_cast<char>(kind << 3U | 2U), 2, 8, static_cast<char>(revision)}));
  }
  void next_file() {
    files_.emplace_back();
    add_record(4, "");
  }
  std::string& bytes() { return files_.back(); }

  [[nodiscard]] raft::Result<std::optional<EtcdLogRange>> missing(const std::string& index,
                                                                  bool has_term) const {
    const raft::testing::TemporaryDirectory directory;
    for (std::size_t i = 0; i < files_.size(); ++i) {
      char name[64];
      std::snprintf(name, sizeof name, "/%016zx-%016x.wal", i, i == 0 ? 0U : 10U);
      std::ofstream(std::string(directory.path()) + name, std::ios::binary) << files_[i];
    }
    bbolt::Buckets buckets{{"meta", {{std::string(etcd::kConsistentIndex), std::string(7, '\0') + index}}}};
    std::string compacted = std::string(7, '\0') + "\5_" + std::string(8, '\0');
    buckets["meta"][std::string(etcd::kFinishedCompaction)] = compacted;
    if (has_term) buckets["meta"][std::string(etcd::kTerm)] = std::string(7, '\0') + "\2";
    return missing_requests(directory.path(), *bbolt::open(bbolt::write(buckets)));
  }

 private:
  void add_record(std::uint8_t type, const std::string& data) {
    crc_ = raft::crc32c_extend(crc_, data);
    std::string record;
    raft::ByteWriter writer(record);
    writer.u8(1U << 3U);
    writer.varint(type);
    writer.u8(2U << 3U);
    writer.varint(crc_);
    writer.u8(3U << 3U | 2U);
    writer.bytes(data);
    const std::uint64_t padding = (8 - record.size() % 8) % 8;
    raft::ByteWriter(bytes()).u64(record.size() | (padding == 0 ? 0 : (0x80U | padding) << 56U));
    bytes() += record + std::string(padding, '\0');
  }

  std::uint32_t crc_ = 0;
  std::vector<std::string> files_ = {""};
};

TEST(LogTail, FindsRequestsAfterTheDatabase) {
  LogOfEtcd log;
  for (std::uint64_t index = 7; index < 10; ++index) log.add(index, kPut);
  log.next_file();
  log.add(10, kTxn);
  log.add(11, "");  // of a new leader
  const auto all = log.missing("\7", true);
  ASSERT_TRUE(all && *all) << all.error().text();
  EXPECT_EQ((*all)->first, 8U);
  EXPECT_EQ((*all)->last, 10U);
  const auto none = log.missing("\12", true);
  ASSERT_TRUE(none) << none.error().text();
  EXPECT_FALSE(*none);
}

TEST(LogTail, ConsidersWhatTheVersionsOfEtcdStore) {
  LogOfEtcd log;
  log.add(8, kLeaseGrant);
  log.add(9, kCompaction, 5);
  EXPECT_FALSE(*log.missing("\7", false));
  EXPECT_TRUE(*log.missing("\7", true));
  log.add(10, kCompaction, 6);
  EXPECT_TRUE(*log.missing("\11", false));
}

TEST(LogTail, ComparesLeasesWithADatabaseOfEtcd34) {
  LogOfEtcd log;
  log.add(8, std::string("\x42\x04\x08\x3c\x10\x07"));  // grants lease 7 for 60 seconds
  EXPECT_TRUE(*log.missing("\7", false));
  log.add(9, std::string("\x4a\x02\x08\x07"));  // revokes it
  EXPECT_FALSE(*log.missing("\7", false));
}

TEST(LogTail, EntriesReplaceOlderOnes) {
  LogOfEtcd log;
  log.add(8, kPut);
  log.add(9, kPut);
  log.add(8, "");
  EXPECT_FALSE(*log.missing("\7", true));
}

TEST(LogTail, EndsAtAnIncompleteRecord) {
  LogOfEtcd log;
  log.add(8, kPut);
  const std::size_t whole = log.bytes().size();
  log.add(9, kPut);
  const std::string both = log.bytes();
  for (std::size_t size = whole; size < both.size(); ++size) {
    log.bytes() = both.substr(0, size) + std::string(100, '\0');
    const auto found = log.missing("\7", true);
    ASSERT_TRUE(found && *found);
    EXPECT_LE((*found)->last, size + 8 < both.size() ? 8U : 9U);
  }
}

TEST(LogTail, ADirectoryWithoutALogIsAnError) {
  const raft::testing::TemporaryDirectory directory;
  const auto database = bbolt::open(bbolt::write({}));
  EXPECT_EQ(missing_requests(directory.path(), *database).error().code, raft::ErrorCode::kNotFound);
}

}  // namespace
}  // namespace kv
