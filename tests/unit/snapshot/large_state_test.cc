// A state of several write buffers is built without LevelDB's log files.
#include <atomic>

#include "libkv/mvcc/table_row.h"
#include "libraft/base/bytes.h"
#include "tests/support/fault_env.h"
#include "tests/unit/snapshot/snapshot_fixture.h"

namespace kv {
namespace {

using raft::testing::FaultEnv;

/// With a letter, the beginning of a value.
constexpr std::string_view kMark = "value:";

/// Counts the bytes of log files, and can flip a bit of a value on its way into a table.
class ObservedEnv final : public leveldb::EnvWrapper {
 public:
  using leveldb::EnvWrapper::EnvWrapper;

  leveldb::Status NewWritableFile(const std::string& path, leveldb::WritableFile** file) override {
    leveldb::Status status = target()->NewWritableFile(path, file);
    if (status.ok()) *file = std::make_unique<File>(*this, path.ends_with(".log"), *file).release();
    return status;
  }

  std::atomic<std::size_t> log_bytes = 0;
  std::atomic<char> damaged_value = 0;  ///< the letter of that value

 private:
  class File final : public leveldb::WritableFile {
   public:
    File(ObservedEnv& env, bool is_log, leveldb::WritableFile* target)
        : env_(env), is_log_(is_log), target_(target) {}

    leveldb::Status Append(const leveldb::Slice& data) override {
      std::string bytes = data.ToString();
      if (is_log_) env_.log_bytes += bytes.size();
      if (!is_log_ && bytes.size() > 2000 && bytes.contains(std::string(kMark) + env_.damaged_value.load()))
        bytes[1000] ^= 1;
      return target_->Append(bytes);
    }
    leveldb::Status Flush() override { return target_->Flush(); }
    leveldb::Status Sync() override { return target_->Sync(); }
    leveldb::Status Close() override { return target_->Close(); }

   private:
    ObservedEnv& env_;
    const bool is_log_;
    const std::unique_ptr<leveldb::WritableFile> target_;
  };
};

/// The parameter is StateSinkOptions::builds_tables, which only concerns a state with generations.
class LargeState : public SnapshotTest, public ::testing::WithParamInterface<bool> {
 protected:
  /// Each value fills a batch of the sink, and a write buffer. Snappy does not shrink it.
  LargeState() {
    std::string version("\1");
    raft::ByteWriter(version).u32(kGenerationsVersion);
    const auto [key, value] = close_row(std::string(kCommandVersionKey), version, 0);
    if (GetParam()) store_->put_row(key, value);
    for (const char letter : {'a', 'b', 'c'}) put({letter}, large_value(letter));
  }

  static std::string large_value(char letter) {
    std::string value(1U << 20U, '\0');
    raft::Random random(1);
    for (char& one : value) one = static_cast<char>(random.next());
    value.replace(0, kMark.size() + 1, std::string(kMark) + letter);
    return value;
  }

  raft::Result<void> build(leveldb::Env& env) {
    StateSink building({.env = &env,
                        .path = "/new",
                        .cluster_id = kCluster,
                        .write_buffer_bytes = 1U << 19U,
                        .builds_tables = GetParam()});
    RETURN_IF_ERROR(building.write(snapshot()));
    RETURN_IF_ERROR(building.finish());
    EXPECT_EQ(building.take()->chain(), store_->chain());
    return {};
  }
};

TEST_P(LargeState, IsWrittenOnlyToTables) {
  ObservedEnv env(env_.get());
  ASSERT_TRUE(build(env));
  EXPECT_LT(env.log_bytes.load(), 1000U);
}

TEST_P(LargeState, IsRejectedIfATableWasWrittenWrongly) {
  for (const char letter : {'a', 'b', 'c'}) {
    ObservedEnv env(env_.get());
    env.damaged_value = letter;
    const auto built = build(env);
    ASSERT_FALSE(built) << letter;
    EXPECT_EQ(built.error().code, raft::ErrorCode::kCorruption);
    EXPECT_FALSE(has_files());
  }
}

TEST_P(LargeState, IsWholeOrNoStateAfterAPowerFailureAtAnyStep) {
  FaultEnv disk(FaultEnv::Background::kThread);
  disk.record_states();
  ASSERT_TRUE(build(disk));
  raft::Random random(1);
  const auto is_state = [&](const FaultEnv::DiskState& files, raft::testing::Loss loss) {
    FaultEnv after(FaultEnv::Background::kThread);
    after.restore_state(files);
    after.power_on(loss, random);
    auto database = Database::open(&after, "/new");
    if (!database || !(*database)->get(kFormatKey).value()) return false;
    const auto opened = Store::open_in(std::move(*database), {.env = &after, .path = "/new"});
    EXPECT_TRUE(opened && (*opened)->chain() == store_->chain() &&
                *(*opened)->rows("c/") == *store_->rows("c/"));
    return true;
  };
  for (const auto loss : {raft::testing::Loss::kEverything, raft::testing::Loss::kNothing}) {
    for (const FaultEnv::DiskState& files : disk.recorded_states()) is_state(files, loss);
    EXPECT_TRUE(is_state(disk.current_state(), loss));
  }
}

TEST_P(LargeState, HasAllRowsInSeveralGenerations) {
  for (const char letter : std::string_view("defghijk")) put({letter}, large_value(letter));
  remove("b");
  ASSERT_TRUE(build(*env_));
  const auto restored = Store::open({.env = env_.get(), .path = "/new"});
  ASSERT_TRUE(restored) << restored.error().text();
  const RangeOp all{.key = "a", .range_end = "z"};
  EXPECT_TRUE(*(*restored)->view().range(all) == *store_->view().range(all));
  EXPECT_EQ((*restored)->core()->database->directories().size(), GetParam() ? 4U : 1U);
  EXPECT_EQ(env_->FileExists("/new/index"), GetParam());
}

INSTANTIATE_TEST_SUITE_P(BuildsTables, LargeState, ::testing::Bool());

}  // namespace
}  // namespace kv
