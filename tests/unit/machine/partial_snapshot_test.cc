#include "libkv/machine/states/partial_snapshot.h"

#include <leveldb/env.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "libraft/disk/disk_env.h"
#include "tests/support/temporary_directory.h"
#include "tests/unit/machine/install_fixture.h"

namespace kv {
namespace {

using Chunks = std::vector<std::string>;

/// Uses real files, as a member does.
class PartialSnapshotTest : public ::testing::Test {
 protected:
  static raft::IncomingSnapshot snapshot(raft::TransferId transfer) {
    return installing::incoming(raft::Index(20), transfer);
  }
  /// Opens the file as after a restart, and returns the chunks that it contains.
  Chunks reopen(raft::TransferId transfer = 1) {
    partial_.emplace(*env_, directory_.path());
    Chunks found;
    const auto opened = partial_->open(snapshot(transfer), [&found](std::string_view chunk) {
      found.emplace_back(chunk);
      return raft::Result<void>();
    });
    EXPECT_TRUE(opened) << opened.error().text();
    EXPECT_EQ(partial_->chunks(), found.size());
    return found;
  }
  void append(const std::string& chunk) {
    const auto appended = partial_->append(chunk);
    ASSERT_TRUE(appended) << appended.error().text();
  }
  std::string content() {
    std::string bytes;
    EXPECT_TRUE(leveldb::ReadFileToString(env_.get(), path(), &bytes).ok());
    return bytes;
  }
  void overwrite(const std::string& bytes) {
    partial_.reset();
    EXPECT_TRUE(leveldb::WriteStringToFile(env_.get(), bytes, path()).ok());
  }
  [[nodiscard]] std::string path() const { return directory_.path() + "/partial"; }

  raft::testing::TemporaryDirectory directory_;
  std::unique_ptr<leveldb::Env> env_ = raft::make_disk_env({});
  std::optional<PartialSnapshot> partial_;
};

TEST_F(PartialSnapshotTest, ChunksSurviveRestarts) {
  const std::string large(3U << 20U, 'x');
  EXPECT_EQ(reopen(), Chunks{});
  append("a");
  append(large);
  EXPECT_EQ(reopen(), (Chunks{"a", large}));
  append("b");
  EXPECT_EQ(reopen(), (Chunks{"a", large, "b"}));
}

TEST_F(PartialSnapshotTest, ChunksOfAnotherTransferAreDiscarded) {
  reopen(1);
  append("a");
  EXPECT_EQ(reopen(2), Chunks{});
  EXPECT_EQ(reopen(1), Chunks{});
}

TEST_F(PartialSnapshotTest, ADamagedOrIncompleteChunkAndThoseAfterItAreIgnored) {
  reopen();
  append("first");
  const std::size_t intact = content().size();
  append("second");
  append("third");
  const std::string whole = content();
  for (std::size_t size = intact; size < whole.size(); size += 3) {
    overwrite(whole.substr(0, size));
    EXPECT_LT(reopen().size(), 3U) << size;
  }
  for (std::size_t at = 0; at < whole.size(); ++at) {
    std::string damaged = whole;
    damaged[at] = static_cast<char>(damaged[at] ^ 4);
    overwrite(damaged);
    const Chunks found = reopen();
    Chunks expected = {"first", "second"};
    ASSERT_LE(found.size(), expected.size()) << at;
    expected.resize(found.size());
    EXPECT_EQ(found, expected) << at;
  }
}

TEST_F(PartialSnapshotTest, AnInterruptedCopyIsRepeated) {
  reopen();
  append("a");
  append("b");
  const std::string whole = content();
  EXPECT_TRUE(leveldb::WriteStringToFile(env_.get(), whole, path() + ".old").ok());
  overwrite(whole.substr(0, whole.size() / 2));
  EXPECT_EQ(reopen(), (Chunks{"a", "b"}));
  EXPECT_FALSE(env_->FileExists(path() + ".old"));
}

TEST_F(PartialSnapshotTest, IsRemovedOnceTheStateContainsTheSnapshot) {
  reopen();
  append("a");
  EXPECT_TRUE(partial_->remove_if_outdated(raft::Index(19)));
  EXPECT_TRUE(env_->FileExists(path()));
  EXPECT_TRUE(partial_->remove_if_outdated(raft::Index(20)));
  EXPECT_FALSE(env_->FileExists(path()));
}

}  // namespace
}  // namespace kv
