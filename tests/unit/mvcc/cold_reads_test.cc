// Reads of records that are not in the page cache.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <leveldb/env.h>
#include <unistd.h>

#include <filesystem>
#include <string>

#include "libraft/disk/disk_env.h"
#include "libraft/disk/read_ahead.h"
#include "tests/unit/mvcc/store_fixture.h"

namespace kv {
namespace {

/// Behaves like a disk from which nothing was read yet, on any file system.
class ColdDisk final : public leveldb::EnvWrapper {
 public:
  using leveldb::EnvWrapper::EnvWrapper;

  leveldb::Status NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** file) override {
    const leveldb::Status status = target()->NewRandomAccessFile(path, file);
    if (status.ok()) *file = std::make_unique<File>(*this, *file).release();
    return status;
  }

  std::atomic<int> requested = 0;
  std::atomic<int> requested_before_first_wait = -1;

 private:
  class File final : public leveldb::RandomAccessFile {
   public:
    File(ColdDisk& disk, leveldb::RandomAccessFile* target) : disk_(disk), target_(target) {}

    leveldb::Status Read(std::uint64_t offset, std::size_t bytes, leveldb::Slice* result,
                         char* scratch) const override {
      if (raft::ReadAhead::is_active()) {
        ++disk_.requested;
        return leveldb::Status::NotFound("cold");
      }
      if (disk_.requested > 0 && disk_.requested_before_first_wait < 0)
        disk_.requested_before_first_wait = disk_.requested.load();
      return target_->Read(offset, bytes, result, scratch);
    }

   private:
    ColdDisk& disk_;
    const std::unique_ptr<leveldb::RandomAccessFile> target_;
  };
};

class ColdReads : public StoreTest {
 protected:
  static constexpr int kKeys = 32;

  static std::string key_of(int number) { return "key/" + std::to_string(100 + number); }
  static std::string value_of(int number) { return std::to_string(number) + std::string(10'000, 'v'); }

  /// Leaves the keys in a table, with other records between them.
  void SetUp() override {
    open();
    for (int i = 0; i < kKeys; ++i) {
      put(key_of(i), value_of(i));
      for (int other = 0; other < 3; ++other) put("other", std::string(10'000, 'o'));
    }
  }
  void TearDown() override { store_.reset(); }

  void open_on(leveldb::Env& env) {
    store_.reset();
    auto opened = Store::open({.env = &env, .path = directory_.path()});
    ASSERT_TRUE(opened) << opened.error().text();
    store_ = std::move(*opened);
  }

  void expect_list() {
    const RangeResult found = range(between("key/", "key0"));
    ASSERT_EQ(found.kvs.size(), std::size_t{kKeys});
    for (int i = 0; i < kKeys; ++i) EXPECT_EQ(found.kvs[static_cast<std::size_t>(i)].value, value_of(i));
  }

  ColdDisk cold_{leveldb::Env::Default()};
  std::unique_ptr<raft::FailStopEnv> real_ = raft::make_disk_env({});
};

TEST_F(ColdReads, AListRequestsAllRecordsBeforeItWaitsForOne) {
  open_on(cold_);
  expect_list();
  EXPECT_EQ(cold_.requested_before_first_wait, kKeys);
}

TEST_F(ColdReads, SoDoesABatchForItsPreviousValues) {
  open_on(cold_);
  store_->collect(Collect::kWithPrevious);
  remove("key/", "key0");
  const std::vector<Change> changes = store_->take_changes().changes;
  ASSERT_EQ(changes.size(), std::size_t{kKeys});
  for (int i = 0; i < kKeys; ++i)
    EXPECT_EQ(changes[static_cast<std::size_t>(i)].previous.value_or(KeyValue()).value, value_of(i));
  EXPECT_EQ(cold_.requested_before_first_wait, kKeys);
}

TEST_F(ColdReads, OfRealFilesAreNoDiskError) {
  open_on(*real_);
  for (const auto& file : std::filesystem::directory_iterator(directory_.path())) {
    if (file.path().extension() != ".ldb") continue;
    const int descriptor = ::open(file.path().c_str(), O_RDONLY | O_CLOEXEC);
    EXPECT_EQ(::posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED), 0);
    ::close(descriptor);
  }
  expect_list();
  EXPECT_FALSE(real_->failed());
}

}  // namespace
}  // namespace kv
