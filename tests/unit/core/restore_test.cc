// A snapshot decides what becomes of a change of members that is not committed yet.
#include <gtest/gtest.h>

#include "libraft/core/shared_state.h"

namespace raft {
namespace {

/// Its log has the entries 11 to 20 of term 3. Those up to 12 are committed, and entry 19 adds a learner.
class UncommittedChange : public ::testing::Test {
 protected:
  const Configuration old_{Index(1), {.voters = {NodeId(1), NodeId(2), NodeId(3)}}};
  const Configuration changed_{Index(19), {.voters = old_.members.voters, .learners = {NodeId(4)}}};
  SharedState state_{{.self = NodeId(1),
                      .configurations = {old_, changed_},
                      .hard_state = {.term = Term(5)},
                      .log = LogView({Index(10), Term(2)}, Index(20), {{Index(11), Term(3)}}),
                      .applied = Index(10),
                      .commit = Index(12)}};
};

TEST_F(UncommittedChange, StaysIfTheSnapshotAgreesWithTheLog) {
  state_.restore({Index(15), Term(3)}, old_);
  EXPECT_EQ(state_.configurations.newest(), changed_);
}

TEST_F(UncommittedChange, GoesWithALogThatTheSnapshotContradicts) {
  state_.restore({Index(15), Term(4)}, old_);
  EXPECT_EQ(state_.configurations.newest(), old_);
}

TEST_F(UncommittedChange, IsNotCommittedByALaterSnapshotThatLacksIt) {
  state_.restore({Index(30), Term(4)}, old_);
  EXPECT_EQ(state_.configurations.newest(), old_);
}

}  // namespace
}  // namespace raft
