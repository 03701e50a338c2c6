#include "libkv/machine/tables/alarm_table.h"

#include <gtest/gtest.h>

#include "libkv/mvcc/rows/record.h"
#include "tests/unit/machine/machine_fixture.h"

namespace kv {
namespace {

using raft::NodeId;

constexpr Alarm kNoSpaceAlarm{.member = NodeId(3), .type = AlarmType::kNoSpace, .automatic = true};
constexpr Alarm kCorruptAlarm{.member = NodeId(2), .type = AlarmType::kCorrupt};

TEST(AlarmTable, KeepsAnAlarmThatIsAlreadyActive) {
  AlarmTable table;
  EXPECT_EQ(table.activate(kNoSpaceAlarm), kNoSpaceAlarm);
  Alarm by_hand = kNoSpaceAlarm;
  by_hand.automatic = false;
  EXPECT_EQ(table.activate(by_hand), kNoSpaceAlarm);
  table.activate(kCorruptAlarm);
  EXPECT_EQ(table.list(), (std::vector<Alarm>{kNoSpaceAlarm, kCorruptAlarm}));
}

TEST(AlarmTable, AutomaticDisarmingKeepsManuallyRaisedAlarms) {
  AlarmTable table;
  Alarm by_hand = kNoSpaceAlarm;
  by_hand.automatic = false;
  table.activate(by_hand);
  EXPECT_EQ(table.deactivate(kNoSpaceAlarm.member, kNoSpaceAlarm.type, true), std::nullopt);
  EXPECT_EQ(table.deactivate(kNoSpaceAlarm.member, kNoSpaceAlarm.type, false), by_hand);
  EXPECT_EQ(table.deactivate(kNoSpaceAlarm.member, kNoSpaceAlarm.type, false), std::nullopt);
}

TEST(AlarmTable, IsRestoredFromItsRows) {
  const auto table = AlarmTable::from_rows({AlarmTable::row(kNoSpaceAlarm), AlarmTable::row(kCorruptAlarm)});
  ASSERT_TRUE(table);
  EXPECT_EQ(table->list(), (std::vector<Alarm>{kNoSpaceAlarm, kCorruptAlarm}));
}

TEST(AlarmTable, DetectsEveryFlippedBitInARow) {
  const auto [key, value] = AlarmTable::row(kNoSpaceAlarm);
  for (std::size_t bit = 0; bit < 8 * value.size(); ++bit) {
    std::string damaged = value;
    damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1 << (bit % 8)));
    EXPECT_FALSE(AlarmTable::from_rows({{key, damaged}}));
  }
  EXPECT_FALSE(AlarmTable::from_rows({{key, value.substr(1)}}));
  EXPECT_FALSE(AlarmTable::from_rows({{key.substr(1), value}}));
}

TEST(Cost, IsTheSameAsInEtcd) {
  EXPECT_EQ(cost_of(PutOp{.key = "abc", .value = "12345"}), 264U);
  EXPECT_EQ(cost_of(DeleteRangeOp{.key = "abc"}), 0U);
  TxnOp txn;
  txn.success = {{DeleteRangeOp{.key = "a"}}};
  EXPECT_EQ(cost_of(txn), 0U);
  txn.success.push_back({PutOp{.key = "a"}});
  txn.failure = {{PutOp{.key = "a"}},
                 {TxnOp{.compares = {}, .success = {{PutOp{.key = "b"}}}, .failure = {}}}};
  EXPECT_EQ(cost_of(txn), 514U);
}

class Alarms : public MachineTest {
 protected:
  void SetUp() override {
    options_.members = {
        {.id = kSelf, .name = "a", .peer_urls = {"http://a:1"}, .client_urls = {"http://a:2"}}};
    open();
  }
};

TEST_F(Alarms, NoSpaceRejectsOnlyOperationsThatAddData) {
  put("a", "1");
  const Outcome raised = apply(AlarmOp{.alarm = kNoSpaceAlarm});
  EXPECT_EQ(std::get<AlarmResult>(*raised.result).alarm, kNoSpaceAlarm);
  EXPECT_EQ(raised.revision, 2);
  EXPECT_EQ(machine_->alarms(), (std::vector<Alarm>{kNoSpaceAlarm}));
  EXPECT_EQ(refusal_of(PutOp{.key = "a", .value = "2"}), KvError::kNoSpace);
  EXPECT_EQ(refusal_of(LeaseGrantOp{.lease = 5, .ttl = 60}), KvError::kNoSpace);
  TxnOp writes;
  writes.success = {put_op("b")};
  EXPECT_EQ(refusal_of(writes), KvError::kNoSpace);
  TxnOp deletes;
  deletes.success = {delete_op("b")};
  EXPECT_EQ(revision_of(deletes), 2);
  EXPECT_EQ(revision_of(DeleteRangeOp{.key = "a"}), 3);
  EXPECT_EQ(revision_of(CompactOp{.revision = 3}), 3);
  const Outcome disarmed = apply(AlarmOp{.deactivate = true, .alarm = kNoSpaceAlarm});
  EXPECT_EQ(std::get<AlarmResult>(*disarmed.result).alarm, kNoSpaceAlarm);
  EXPECT_EQ(put("a", "2"), 4);
}

TEST_F(Alarms, CorruptRejectsEveryChangeOfKeys) {
  put("a", "1");
  apply(AlarmOp{.alarm = kCorruptAlarm});
  EXPECT_EQ(refusal_of(PutOp{.key = "a"}), KvError::kCorrupt);
  EXPECT_EQ(refusal_of(DeleteRangeOp{.key = "a"}), KvError::kCorrupt);
  EXPECT_EQ(refusal_of(TxnOp{}), KvError::kCorrupt);
  EXPECT_EQ(refusal_of(CompactOp{.revision = 2}), KvError::kCorrupt);
  EXPECT_EQ(apply(AlarmOp{.deactivate = true, .alarm = kCorruptAlarm}).revision, 2);
}

TEST_F(Alarms, SurviveARestart) {
  apply(AlarmOp{.alarm = kNoSpaceAlarm});
  apply(AlarmOp{.alarm = kCorruptAlarm});
  apply(AlarmOp{.deactivate = true, .alarm = kCorruptAlarm});
  reopen();
  EXPECT_EQ(machine_->alarms(), (std::vector<Alarm>{kNoSpaceAlarm}));
}

TEST_F(Alarms, AreRemovedWithTheirMember) {
  MemberInfo learner{.id = kNoSpaceAlarm.member, .peer_urls = {"http://p:1"}, .learner = true};
  ASSERT_TRUE(apply(AddMemberOp{.member = learner}).result);
  apply(AlarmOp{.alarm = kNoSpaceAlarm});
  ASSERT_TRUE(apply(RemoveMemberOp{.member = kNoSpaceAlarm.member}).result);
  EXPECT_EQ(machine_->alarms(), std::vector<Alarm>{});
}

}  // namespace
}  // namespace kv
