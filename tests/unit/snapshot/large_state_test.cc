// A state of several write buffers is built without LevelDB's log files.
#include <atomic>

#include "tests/support/fault_env.h"
#include "tests/unit/snapshot/snapshot_fixture.h"

namespace kv {
namespace {

using raft::testing::FaultEnv;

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
  std::atomic<char> damaged_value = 0;  ///< the character of which that value consists

 private:
  class File final : public leveldb::WritableFile {
   public:
    File(ObservedEnv& env, bool is_log, leveldb::WritableFile* target)
        : env_(env), is_log_(is_log), target_(target) {}

    leveldb::Status Append(const leveldb::Slice& data) override {
      std::string bytes = data.ToString();
      if (is_log_) env_.log_bytes += bytes.size();
      if (!is_log_ && bytes.size() > 2000 && bytes[1000] == env_.damaged_value) bytes[1000] ^= 1;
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

class LargeState : public SnapshotTest {
 protected:
  /// Each value fills a batch of the sink, and a write buffer.
  LargeState() {
    for (const char letter : {'a', 'b', 'c'}) put({letter}, std::string(1U << 20U, letter));
  }

  raft::Result<void> build(leveldb::Env& env) {
    StateSink building(
        {.env = &env, .path = "/new", .cluster_id = kCluster, .write_buffer_bytes = 1U << 19U});
    RETURN_IF_ERROR(building.write(snapshot()));
    RETURN_IF_ERROR(building.finish());
    EXPECT_EQ(building.take()->chain(), store_->chain());
    return {};
  }
};

TEST_F(LargeState, IsWrittenOnlyToTables) {
  ObservedEnv env(env_.get());
  ASSERT_TRUE(build(env));
  EXPECT_LT(env.log_bytes.load(), 1000U);
}

TEST_F(LargeState, IsRejectedIfATableWasWrittenWrongly) {
  for (const char letter : {'a', 'b', 'c'}) {
    ObservedEnv env(env_.get());
    env.damaged_value = letter;
    const auto built = build(env);
    ASSERT_FALSE(built) << letter;
    EXPECT_EQ(built.error().code, raft::ErrorCode::kCorruption);
    EXPECT_FALSE(has_files());
  }
}

TEST_F(LargeState, IsWholeOrNoStateAfterAPowerFailureAtAnyStep) {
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

}  // namespace
}  // namespace kv
