#include "libkv/server/health/damage_monitor.h"

#include <gtest/gtest.h>
#include <leveldb/write_batch.h>

#include "libkv/lease/lease_row.h"
#include "libkv/machine/tables/replicated_state.h"
#include "tests/support/fault_env.h"
#include "tests/unit/server/fake_member_context.h"

namespace kv {
namespace {

/// A state with a compacted record, whose database the test can change behind its back.
class DamageMonitorTest : public ::testing::Test {
 protected:
  DamageMonitorTest() {
    auto store = *Store::open({.env = &env_, .path = "/state"});
    database_ = store->core()->database.get();
    auto state = std::make_unique<ReplicatedState>(std::move(store), SessionLimits(), kSupportedVersion);
    EXPECT_TRUE(state->load_tables(*state->store));
    machine_ = std::make_unique<KvStateMachine>(KvStateMachineOptions{.env = &env_}, std::move(state));
    monitor_.emplace(DamageMonitorOptions{.verify_files = [this](const auto&, raft::Index) { return files_; },
                                          .is_rewriting = [this] { return is_rewriting_; }},
                     context_, *machine_);
    apply(PutOp{.key = "k", .value = "1"});
    compacted_record_ = **database_->get(record_key({2, 0}));
    apply(PutOp{.key = "k", .value = "2"});
    apply(CompactOp{3});
    while (*machine_->compact_some()) {
    }
  }

  void apply(const Operation& operation) {
    const raft::Entry entry{
        .index = machine_->applied().index.next(),
        .term = raft::Term(1),
        .type = raft::EntryType::kCommand,
        .payload = std::make_shared<const std::string>(encode_command(raft::NodeId(1), 1, operation))};
    ASSERT_TRUE(machine_->apply({&entry, 1}));
  }
  /// Deletes the row if there is no value.
  void write_row(const TableRow& row) {
    leveldb::WriteBatch batch;
    row.second.empty() ? batch.Delete(row.first) : batch.Put(row.first, row.second);
    ASSERT_TRUE(database_->write_to_root(batch));
  }
  std::string damage() {
    static_cast<void>(monitor_->check());
    const auto condition = monitor_->condition(MemberComponent::Clock::now());
    return condition ? condition->text() : "none";
  }
  bool snapshot_is_complete() {
    const auto source = machine_->open_snapshot();
    raft::Result<std::string> bytes = "first";
    while (bytes && !bytes->empty()) bytes = (*source)->read(1000);
    return bytes.has_value();
  }

  raft::testing::FaultEnv env_{raft::testing::FaultEnv::Background::kThread};
  Database* database_ = nullptr;
  std::unique_ptr<KvStateMachine> machine_;
  testing::FakeMemberContext context_{raft::NodeId(1)};
  raft::Result<void> files_;
  bool is_rewriting_ = false;
  std::optional<DamageMonitor> monitor_;
  std::string compacted_record_;
};

TEST_F(DamageMonitorTest, FindsARecordThatHasComeBackAndLogsTheBeginningAndTheEndOnce) {
  EXPECT_EQ(damage(), "none");
  EXPECT_TRUE(snapshot_is_complete());
  write_row({record_key({2, 0}), compacted_record_});
  EXPECT_TRUE(damage().contains("deleted records have come back")) << damage();
  EXPECT_NE(damage(), "none");
  EXPECT_FALSE(snapshot_is_complete());
  write_row({record_key({2, 0}), ""});
  EXPECT_EQ(damage(), "none");
  ASSERT_EQ(context_.lines.size(), 2U);
  EXPECT_TRUE(context_.lines[0].starts_with("event=condition-began condition=damaged error="))
      << context_.lines[0];
  EXPECT_EQ(context_.lines[1], "event=condition-ended condition=damaged");
  EXPECT_TRUE(context_.failures.empty()) << "the member keeps running";
}

TEST_F(DamageMonitorTest, ALackOfDescriptorsIsNoDamage) {
  files_ = raft::fail(raft::ErrorCode::kIo, "identity", "in any words", raft::Cause::kNoDescriptor);
  EXPECT_EQ(damage(), "none");
  EXPECT_TRUE(context_.lines.empty());
}

TEST_F(DamageMonitorTest, FindsAMissingRecord) {
  write_row({record_key({3, 0}), ""});
  EXPECT_NE(damage(), "none");
  EXPECT_FALSE(snapshot_is_complete());
}

TEST_F(DamageMonitorTest, FindsALeaseThatHasComeBackOrIsDamaged) {
  write_row(lease_row({.id = 5, .ttl = 10}));
  EXPECT_TRUE(damage().contains("are not those that were written")) << damage();
  write_row({lease_key(5), "not a lease"});
  EXPECT_NE(damage(), "none");
  write_row({lease_key(5), ""});
  EXPECT_EQ(damage(), "none");
}

TEST_F(DamageMonitorTest, ReadsTheLogAlthoughTheRowsAreDamaged) {
  write_row({record_key({3, 0}), ""});
  files_ = raft::fail(raft::ErrorCode::kCancelled, "the log", "changes too often");
  EXPECT_FALSE(monitor_->request_check(1));
  EXPECT_NE(damage(), "none");
  EXPECT_FALSE(monitor_->request_check(1));
  files_ = raft::fail(raft::ErrorCode::kCorruption, "segment", "is missing");
  EXPECT_TRUE(damage().contains("segment")) << damage();
  EXPECT_TRUE(monitor_->request_check(1));
}

TEST_F(DamageMonitorTest, OnlyACompleteCheckAfterARequestCountsForIt) {
  EXPECT_EQ(damage(), "none");
  EXPECT_FALSE(monitor_->request_check(1));
  is_rewriting_ = true;
  EXPECT_EQ(damage(), "none");
  EXPECT_FALSE(monitor_->request_check(1));
  is_rewriting_ = false;
  EXPECT_EQ(damage(), "none");
  EXPECT_TRUE(monitor_->request_check(1));
  EXPECT_FALSE(monitor_->request_check(2));
}

TEST(CheckRequests, ACheckThatHasBegunDoesNotCountForALaterRequest) {
  raft::CheckRequests requests;
  requests.begin_check();
  EXPECT_FALSE(requests.ask(1, {}));
  requests.end_check(true, {});
  EXPECT_FALSE(requests.ask(1, {}));
  EXPECT_TRUE(requests.needs_check());
}

TEST(CheckRequests, ACheckOfAnyLengthCountsForAnHourAfterItsEnd) {
  const auto end = raft::CheckRequests::Time() + std::chrono::hours(3);
  raft::CheckRequests requests;
  EXPECT_FALSE(requests.ask(1, {}));
  requests.begin_check();
  EXPECT_FALSE(requests.ask(1, end));
  requests.end_check(true, end);
  EXPECT_TRUE(requests.ask(1, end + std::chrono::minutes(59)));
  EXPECT_FALSE(requests.needs_check());
  EXPECT_FALSE(requests.ask(1, end + std::chrono::minutes(60)));
  EXPECT_TRUE(requests.needs_check());
}

TEST_F(DamageMonitorTest, ACheckThatIsGivenUpChangesNothing) {
  files_ = raft::fail(raft::ErrorCode::kCorruption, "segment", "is missing");
  is_rewriting_ = true;
  EXPECT_EQ(damage(), "none");
  is_rewriting_ = false;
  EXPECT_TRUE(damage().contains("segment")) << damage();
  files_ = raft::fail(raft::ErrorCode::kCancelled, "the log", "changes too often");
  EXPECT_TRUE(damage().contains("segment")) << damage();
}

}  // namespace
}  // namespace kv
