// The state at an earlier revision, from the history of the newest one.
#include "libkv/machine/states/past_state.h"

#include "libkv/snapshot/state_sink.h"
#include "tests/unit/machine/machine_fixture.h"

namespace kv {
namespace {

class PastState : public MachineTest {
 protected:
  /// Replaces the machine by one with the state at `revision`.
  void go_back_to(std::int64_t revision) {
    auto source = open_past_state(machine_->open_rows(), options_.cluster_id, revision);
    ASSERT_TRUE(source) << source.error().text();
    StateSink sink({.env = options_.env, .path = past_.path() + "/00000000000000000000"});
    for (;;) {
      const auto bytes = (*source)->read(1000);
      ASSERT_TRUE(bytes) << bytes.error().text();
      if (bytes->empty()) break;
      const auto written = sink.write(*bytes);
      ASSERT_TRUE(written) << written.error().text();
    }
    const auto header = sink.finish();
    ASSERT_TRUE(header) << header.error().text();
    EXPECT_EQ(header->revision, revision);
    sink.take().reset();
    source->reset();
    options_.path = past_.path();
    machine_.reset();
    auto opened = KvStateMachine::open(options_);
    ASSERT_TRUE(opened) << opened.error().text();
    machine_ = std::move(*opened);
  }

  [[nodiscard]] std::string value_of(const std::string& key) {
    const auto found = get(key);
    return found ? found->value : "none";
  }

  raft::testing::TemporaryDirectory past_;
};

TEST_F(PastState, HasTheKeysOfThatRevisionAndTheirHistory) {
  put("a", "1");
  const std::int64_t first = put("b", "1");
  put("a", "2");
  const std::int64_t wanted = revision_of(DeleteRangeOp{.key = "b", .range_end = ""});
  put("a", "3");
  put("c", "1");
  go_back_to(wanted);
  EXPECT_EQ(value_of("a") + value_of("b") + value_of("c"), "2nonenone");
  EXPECT_EQ(get("b", first)->value, "1");
  EXPECT_EQ(machine_->view().revision(), wanted);
  EXPECT_EQ(put("d", "1"), wanted + 1);
}

TEST_F(PastState, WorksAboveTheCompactedRevision) {
  put("a", "1");
  const std::int64_t compacted = put("a", "2");
  const std::int64_t wanted = put("b", "1");
  put("a", "3");
  revision_of(CompactOp{.revision = compacted});
  while (*machine_->compact_some()) {
  }
  const auto refused = open_past_state(machine_->open_rows(), 0, compacted - 1);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, raft::ErrorCode::kLimit);
  EXPECT_EQ(open_past_state(machine_->open_rows(), 0, wanted + 2).error().code, raft::ErrorCode::kLimit);
  go_back_to(wanted);
  EXPECT_EQ(value_of("a") + value_of("b"), "21");
}

TEST_F(PastState, LeasesThatHaveEndedSinceExistAgain) {
  revision_of(LeaseGrantOp{.lease = 7, .ttl = 500});
  revision_of(LeaseGrantOp{.lease = 8, .ttl = 500});
  revision_of(PutOp{.key = "a", .value = "1", .lease = 7});
  const std::int64_t wanted = revision_of(PutOp{.key = "b", .value = "1", .lease = 8});
  revision_of(LeaseRevokeOp{.lease = 7});
  go_back_to(wanted);
  EXPECT_EQ(value_of("a") + value_of("b"), "11");
  revision_of(LeaseRevokeOp{.lease = 7});
  revision_of(LeaseRevokeOp{.lease = 8});
  EXPECT_EQ(value_of("a") + value_of("b"), "nonenone");
}

}  // namespace
}  // namespace kv
