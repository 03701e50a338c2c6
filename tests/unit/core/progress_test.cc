#include "libraft/core/progress.h"

#include <gtest/gtest.h>

#include <optional>

namespace raft {
namespace {

TEST(PeerProgress, ProbesOneMessageAtATimeUntilAnEntryMatches) {
  const CoreOptions options;
  Progress progress(Index(10));
  progress.on_entries_sent(Index(12), 100);
  EXPECT_FALSE(progress.may_send(options));
  EXPECT_EQ(progress.next(), Index(11));

  progress.on_heartbeat_response();
  EXPECT_TRUE(progress.may_send(options));
  EXPECT_TRUE(progress.has_probed_with_entries());

  EXPECT_FALSE(progress.on_rejected(Index(9), Index(5))) << "it answers another probe";
  EXPECT_TRUE(progress.on_rejected(Index(10), Index(5)));
  EXPECT_FALSE(progress.has_probed_with_entries());
  progress.on_accepted(Index(3));
  EXPECT_FALSE(progress.is_replicating());
  progress.on_accepted(Index(4));
  EXPECT_TRUE(progress.idle());
}

TEST(PeerProgress, ReplicatesWithinItsLimitUntilAMessageIsRejected) {
  CoreOptions options;
  options.inflight_messages_max = 2;
  Progress progress(Index(10));
  progress.skip_probing();
  progress.on_entries_sent(Index(12), 100);
  progress.on_entries_sent(Index(14), 100);
  EXPECT_FALSE(progress.may_send(options));
  EXPECT_TRUE(progress.on_accepted(Index(12)));
  EXPECT_TRUE(progress.may_send(options));

  EXPECT_TRUE(progress.on_rejected(Index(14), Index(1)));
  EXPECT_FALSE(progress.is_replicating());
  EXPECT_EQ(progress.next(), Index(13));
}

TEST(PeerProgress, OnlyTheEndOfASnapshotDecidesHowToContinue) {
  const CoreOptions options;
  Progress progress(Index(10));
  progress.begin_snapshot();
  progress.on_heartbeat_response();
  EXPECT_FALSE(progress.on_accepted(Index(10)));
  EXPECT_FALSE(progress.on_rejected(Index(10), Index(5)));
  EXPECT_FALSE(progress.may_send(options));

  progress.end_snapshot(std::nullopt);
  EXPECT_FALSE(progress.may_send(options));
  progress.on_heartbeat_response();
  EXPECT_TRUE(progress.may_send(options));

  progress.begin_snapshot();
  progress.end_snapshot(Index(20));
  EXPECT_TRUE(progress.idle());
  EXPECT_EQ(progress.match(), Index(20));
}

}  // namespace
}  // namespace raft
