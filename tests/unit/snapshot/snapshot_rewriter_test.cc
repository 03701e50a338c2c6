// Converting a snapshot to the first state of another cluster.
#include "libkv/snapshot/snapshot_rewriter.h"

#include <limits>

#include "libkv/snapshot/stream_writer.h"
#include "tests/unit/snapshot/snapshot_fixture.h"

namespace kv {
namespace {

constexpr std::uint64_t kNewCluster = 0xbeef;

class Restore : public SnapshotTest {
 protected:
  static SnapshotRewriter options() {
    return {.first = {raft::Index(1), raft::Term(1)},
            .configuration = {raft::Index(1), {.voters = {raft::NodeId(8)}}},
            .members = {{"m/eight...", "new"}},
            .bump = 1000};
  }

  raft::Result<std::unique_ptr<Store>> restored(const SnapshotRewriter& rewriter) {
    return restored(rewriter, snapshot());
  }
  raft::Result<std::unique_ptr<Store>> restored(const SnapshotRewriter& rewriter, std::string_view bytes) {
    auto building = sink(kNewCluster, rewriter);
    for (std::size_t at = 0; at < bytes.size(); at += 100)
      RETURN_IF_ERROR(building->write(bytes.substr(at, 100)));
    auto header = building->finish();
    if (!header) return raft::fail(header.error());
    return building->take();
  }

  static std::expected<RangeResult, ReadFault> read(const Store& store, std::int64_t revision) {
    RangeOp op;
    op.key = op.range_end = std::string(1, '\0');
    op.revision = revision;
    return store.view().range(op);
  }
};

TEST_F(Restore, KeepsAllKeysAndIncreasesTheRevision) {
  for (int i = 0; i < 30; ++i) put("key" + std::to_string(i % 7), std::to_string(i));
  remove("key3");
  const auto made = restored(options());
  ASSERT_TRUE(made) << made.error().text();
  EXPECT_EQ((*made)->revision(), store_->revision() + 1000);
  EXPECT_EQ((*made)->compacted_revision(), (*made)->revision());
  EXPECT_EQ((*made)->applied(), (raft::EntryId{raft::Index(1), raft::Term(1)}));
  EXPECT_EQ(read(**made, 0)->kvs, read(*store_, 0)->kvs);
  EXPECT_EQ((*made)->chain(), store_->chain());
}

TEST_F(Restore, KeepsUsersRolesAndTheAuthenticationState) {
  const std::vector<std::pair<std::string, std::string>> rows{
      {"k/auth", "on"}, {"o/writer", "permissions"}, {"u/alice", "hash"}, {"u/root", "hash"}};
  for (const auto& [key, value] : rows) store_->put_row(key, value);
  store_->put_row("s/session", "result");
  put("a", "1");
  const auto made = restored(options());
  ASSERT_TRUE(made) << made.error().text();
  for (const auto& row : rows) EXPECT_EQ((*made)->rows(row.first).value(), std::vector{row});
  EXPECT_TRUE((*made)->rows("s/")->empty());
}

TEST_F(Restore, OlderRevisionsCountAsCompacted) {
  put("a", "1");
  put("a", "2");
  const auto made = restored(options());
  ASSERT_TRUE(made);
  EXPECT_EQ(read(**made, 3).error().refused, KvError::kCompacted);
  EXPECT_TRUE(read(**made, 1003));
}

TEST_F(Restore, ContinuesAfterTheNewRevision) {
  put("a", "1");
  store_ = *restored(options());
  put("b", "2");
  EXPECT_EQ(store_->revision(), 1003);
  EXPECT_EQ(read(*store_, 0)->kvs.size(), 2U);
  while (*store_->compact_some()) {
  }
  store_.reset();
  const auto reopened = Store::open({.env = env_.get(), .path = "/new", .initial_rows = {}, .first = {}});
  ASSERT_TRUE(reopened) << reopened.error().text();
  EXPECT_EQ(read(**reopened, 0)->kvs.size(), 2U);
}

TEST_F(Restore, ReplacesMembersAndConfiguration) {
  const auto made = restored(options());
  ASSERT_TRUE(made);
  const auto members = (*made)->rows("m/");
  ASSERT_TRUE(members);
  EXPECT_EQ(*members, options().members);
  const auto configurations = (*made)->rows("c/");
  ASSERT_TRUE(configurations);
  EXPECT_EQ(configurations->back(), configuration_row(options().configuration));
  EXPECT_EQ((*(*made)->rows("x/")).size(), 1U) << "other tables are kept";
}

TEST_F(Restore, RemovesTheSessionsOfTheOldCluster) {
  put("a", "1");
  store_->put_row("s/", "sessions");
  store_->put_row("s/whatever", "one");
  put("b", "2");
  const auto made = restored(options());
  ASSERT_TRUE(made) << made.error().text();
  EXPECT_TRUE((*made)->rows("s/")->empty());
  EXPECT_EQ(read(**made, 0)->count, 2);
}

TEST_F(Restore, WithoutABumpKeepsTheRevision) {
  put("a", "1");
  put("a", "2");
  SnapshotRewriter same = options();
  same.bump = 0;
  const auto made = restored(same);
  ASSERT_TRUE(made);
  EXPECT_EQ((*made)->revision(), 3);
  EXPECT_EQ(read(**made, 2)->kvs[0].value, "1");
}

TEST_F(Restore, WithoutABumpTheHistoryMayBeCompacted) {
  put("a", "1");
  put("a", "2");
  SnapshotRewriter same = options();
  same.bump = 0;
  same.mark_compacted = true;
  const auto made = restored(same);
  ASSERT_TRUE(made);
  EXPECT_EQ((*made)->revision(), 3);
  EXPECT_EQ(read(**made, 2).error().refused, KvError::kCompacted);
}

TEST_F(Restore, ABumpThatIsTooLargeIsRejected) {
  SnapshotRewriter far = options();
  far.bump = std::numeric_limits<std::int64_t>::max();
  const auto made = restored(far);
  ASSERT_FALSE(made);
  EXPECT_EQ(made.error().code, raft::ErrorCode::kLimit);
}

TEST_F(Restore, ReturnsTheHeaderOfTheNewState) {
  put("a", "1");
  const auto building = sink(kNewCluster, options());
  ASSERT_TRUE(building->write(snapshot()));
  const auto header = building->finish();
  ASSERT_TRUE(header);
  const Database& database = *building->store()->core()->database;
  const auto stored = read_snapshot_header(*database.snapshot(), kNewCluster);
  ASSERT_TRUE(stored);
  EXPECT_EQ(encode_header(*header), encode_header(*stored));
}

TEST_F(Restore, RemovesTheAlarmsOfTheOldCluster) {
  store_->put_row("a/12345678x", "alarm");
  put("a", "1");
  const auto made = restored(options());
  ASSERT_TRUE(made) << made.error().text();
  EXPECT_TRUE((*made)->rows("a/")->empty());
}

TEST_F(Restore, RejectsEveryTruncationAndEveryDamagedByte) {
  put("a", "1");
  const std::string bytes = snapshot();
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    std::string damaged = bytes;
    damaged[at] = static_cast<char>(damaged[at] ^ (1 << (at % 8)));
    EXPECT_FALSE(restored(options(), damaged)) << "flipped at " << at;
    EXPECT_FALSE(restored(options(), bytes.substr(0, at))) << "cut at " << at;
    EXPECT_FALSE(has_files());
  }
}

TEST_F(Restore, RejectsASnapshotWithCorrectChecksumsThatLacksARow) {
  put("a", "1");
  put("b", "2");
  for (const std::string& missing : {record_key({.main = 2, .sub = 0}), mark_key(3, 1)}) {
    std::optional<StreamWriter> writer;
    StreamReader reader({.header =
                             [&](const SnapshotHeader& header) {
                               writer.emplace(header);
                               return raft::Result<void>();
                             },
                         .row =
                             [&](std::string_view key, std::string_view value) {
                               if (key != missing) writer->add(key, value);
                               return raft::Result<void>();
                             }});
    ASSERT_TRUE(reader.push(snapshot()));
    writer->finish();
    const auto made = restored(options(), writer->take(writer->ready()));
    ASSERT_FALSE(made);
    EXPECT_EQ(made.error().code, raft::ErrorCode::kCorruption);
  }
}

}  // namespace
}  // namespace kv
