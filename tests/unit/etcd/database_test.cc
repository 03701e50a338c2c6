// States become databases of etcd, and databases of etcd become states.
#include "libkv/etcd/database_reader.h"
#include "libkv/etcd/database_writer.h"
#include "libkv/etcd/format.h"
#include "libkv/mvcc/rows/etcd_row.h"
#include "tests/unit/etcd/bbolt/database_fixture.h"
#include "tests/unit/snapshot/snapshot_fixture.h"

namespace kv {
namespace {

class EtcdDatabase : public SnapshotTest {
 protected:
  std::unique_ptr<EtcdSnapshotStream> stream() {
    const Database& database = *store_->core()->database;
    auto opened = EtcdSnapshotStream::open(database.snapshot(store_->core()));
    EXPECT_TRUE(opened) << opened.error().text();
    return std::move(*opened);
  }
  /// Returns the database, and verifies the sizes that the stream reports.
  static std::string read(EtcdSnapshotStream& stream, std::size_t piece = 1000) {
    std::string all;
    while (stream.bytes_left() != 0) {
      const auto before = stream.bytes_left();
      const auto bytes = stream.read(piece);
      EXPECT_TRUE(bytes) << bytes.error().text();
      if (!bytes) return all;
      EXPECT_LE(bytes->size(), piece);
      if (before) {
        EXPECT_EQ(*stream.bytes_left(), *before - bytes->size());
      } else {
        EXPECT_TRUE(bytes->empty()) << "the size is not known yet";
      }
      all += *bytes;
    }
    return all;
  }
  std::string database() { return read(*stream()); }

  /// Returns the database as a snapshot of kvd.
  static raft::Result<std::string> converted(std::string database) {
    ASSIGN_OR_RETURN(auto opened, bbolt::open(std::move(database)));
    ASSIGN_OR_RETURN(const auto source, open_etcd_database(std::move(opened)));
    std::string all;
    for (;;) {
      ASSIGN_OR_RETURN(const std::string bytes, source->read(1000));
      if (bytes.empty()) return all;
      all += bytes;
    }
  }
  raft::Result<std::unique_ptr<Store>> restored(std::string database) {
    ASSIGN_OR_RETURN(const std::string bytes, converted(std::move(database)));
    const auto building = sink(0);  // etcd's database does not contain the id of the cluster
    RETURN_IF_ERROR(building->write(bytes));
    if (auto finished = building->finish(); !finished) return raft::fail(finished.error());
    return building->take();
  }
  static std::vector<KeyValue> keys(const Store& store, std::int64_t revision) {
    const std::string zero(1, '\0');
    const auto found = store.view().range({.key = zero, .range_end = zero, .revision = revision});
    EXPECT_TRUE(found);
    return found ? found->kvs : std::vector<KeyValue>();
  }
  static bbolt::Buckets buckets(const std::string& database) {
    return *bbolt::read_all(*bbolt::open(database));
  }
};

TEST_F(EtcdDatabase, TheExampleInTheDocumentation) {
  put("foo", "bar");
  const bbolt::Buckets found = buckets(database());
  EXPECT_EQ(found.size(), etcd::kBuckets.size());
  const std::string key("\0\0\0\0\0\0\0\2_\0\0\0\0\0\0\0\0", 17);
  EXPECT_EQ(found.at("key"), (bbolt::Entries{{key,
                                              "\x0a\x03"
                                              "foo\x10\x02\x18\x02\x20\x01\x2a\x03"
                                              "bar"}}));
}

TEST_F(EtcdDatabase, KeepsAllRevisions) {
  for (int i = 0; i < 400; ++i) put("key" + std::to_string(i % 70), std::string(i, 'v'));
  remove("key7");
  put("key7", "again");
  const auto again = restored(database());
  ASSERT_TRUE(again) << again.error().text();
  EXPECT_EQ((*again)->revision(), store_->revision());
  EXPECT_EQ((*again)->chain(), store_->chain());
  EXPECT_EQ((*again)->applied(), store_->applied());
  for (const std::int64_t revision : {2, 100, 402, 403}) {
    EXPECT_EQ(keys(**again, revision), keys(*store_, revision)) << revision;
  }
}

TEST_F(EtcdDatabase, KeepsTheCompactedRevision) {
  for (int i = 0; i < 10; ++i) put("a", std::to_string(i));
  remove("a");
  for (const std::int64_t revision : {5, 12}) {
    ASSERT_TRUE(store_->compact(revision));
    commit();
    const auto again = restored(database());
    ASSERT_TRUE(again) << again.error().text();
    EXPECT_EQ((*again)->compacted_revision(), revision);
    EXPECT_EQ((*again)->revision(), 12);
    while (*store_->compact_some()) {
    }
  }
}

TEST_F(EtcdDatabase, IsConsistentWhileTheStateChanges) {
  for (int i = 0; i < 100; ++i) put("key" + std::to_string(i), std::string(100, 'v'));
  const std::string before = database();
  const auto reading = stream();
  for (int i = 0; i < 100; ++i) put("key" + std::to_string(i), "new");
  EXPECT_EQ(read(*reading), before);
}

TEST_F(EtcdDatabase, SkipsTheMarkOfAnIncreasedRevision) {
  put("a", "1");
  bbolt::Buckets changed = buckets(database());
  std::string revision;
  append_etcd_key(revision, {.main = 1000}, false);
  changed["key"][revision] = "";
  EXPECT_FALSE(restored(bbolt::write(changed))) << "older revisions must count as compacted";
  changed["meta"][std::string(etcd::kScheduledCompaction)] = revision;
  const auto again = restored(bbolt::write(changed));
  ASSERT_TRUE(again) << again.error().text();
  EXPECT_EQ((*again)->revision(), 1000);
  EXPECT_EQ((*again)->compacted_revision(), 1000);
  EXPECT_EQ(keys(**again, 0).size(), 1U);
}

TEST_F(EtcdDatabase, APermissionFromTheEmptyKeyOnPermitsNothing) {
  const auto with_role = [this](const std::string& role) {
    bbolt::Buckets changed = buckets(database());
    changed[std::string(etcd::kRolesBucket)]["r"] = role;
    return converted(bbolt::write(changed)).value();
  };
  const std::string name = "\x0a\x01r";
  const std::string write_up_to_z = "\x12\x05\x08\x01\x1a\x01z";
  const std::string write_k = "\x12\x05\x08\x01\x12\x01k";
  EXPECT_EQ(with_role(name + write_up_to_z + write_k), with_role(name + write_k));
  EXPECT_NE(with_role(name), with_role(name + write_k));
}

TEST_F(EtcdDatabase, InvalidEntriesAreRejected) {
  put("a", "1");
  const bbolt::Buckets valid = buckets(database());
  const std::string key = valid.at("key").begin()->first;
  const std::string value = valid.at("key").begin()->second;
  const std::string lease(8, '\1');
  for (const auto& [bucket, name, content] :
       std::vector<std::array<std::string, 3>>{{"key", key, "x"},
                                               {"key", key, ""},
                                               {"key", key + "t", value},
                                               {"key", "short", value},
                                               {"key", key.substr(0, 16) + "\5", value + "\x18\x07"},
                                               {"lease", lease, ""},
                                               {"lease", lease, "x"},
                                               {"authUsers", "alice", "x"},
                                               {"authRoles", "reader", "x"},
                                               {"meta", "finishedCompactRev", "x"}}) {
    bbolt::Buckets changed = valid;
    changed[bucket][name] = content;
    const auto found = converted(bbolt::write(changed));
    ASSERT_FALSE(found) << bucket << " " << name;
    EXPECT_EQ(found.error().code, raft::ErrorCode::kCorruption);
  }
  EXPECT_FALSE(converted(bbolt::write({{"other", {{"a", "b"}}}}))) << "a database of another program";
}

TEST_F(EtcdDatabase, FlippedBitsNeverCrash) {
  for (int i = 0; i < 20; ++i) put("key" + std::to_string(i), "value");
  const std::string whole = database();
  for (std::size_t at = 0; at < whole.size(); ++at) {
    if (whole[at] == 0 && at % 29 != 0) continue;
    std::string damaged = whole;
    damaged[at] = static_cast<char>(damaged[at] ^ (1U << (at % 8)));
    static_cast<void>(converted(std::move(damaged)));
  }
}

}  // namespace
}  // namespace kv
