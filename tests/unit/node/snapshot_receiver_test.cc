// When chunks of a snapshot are stored and acknowledged, where a transfer continues after a restart, and when
// it ends.
#include "libraft/replica/snapshot_receiver.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace raft {
namespace {

const NodeId kSender(1);
constexpr EntryId kSnapshotEnd{Index(40), Term(3)};
constexpr TransferId kTransfer = 9;
/// The number of a probe before any chunk was acknowledged.
constexpr std::uint64_t kBeforeFirst = ~std::uint64_t{0};

class SnapshotReceiverTest : public ::testing::Test {
 protected:
  static SnapshotOptions options() { return {.window_chunks = 2}; }
  template <class Job>
  long jobs() const {
    return std::count_if(snapshot_output_.jobs.begin(), snapshot_output_.jobs.end(),
                         [](const SnapshotJob& job) { return std::holds_alternative<Job>(job); });
  }
  void receive(std::uint64_t number, SharedBytes bytes, TransferId transfer = kTransfer) {
    receiver_.receive(kSender,
                      SnapshotChunk{.term = Term(3),
                                    .transfer = transfer,
                                    .last = kSnapshotEnd,
                                    .number = number,
                                    .bytes = std::move(bytes)},
                      status_, snapshot_output_);
  }
  void chunk(std::uint64_t number, TransferId transfer = kTransfer) {
    receive(number, std::make_shared<const std::string>("abcd"), transfer);
  }
  void stored(std::uint64_t next, TransferId transfer = kTransfer) {
    receiver_.handle(ChunksStored{transfer, next}, Term(3), snapshot_output_);
  }
  /// Returns the next chunk in each acknowledgement since the last call.
  std::vector<std::uint64_t> take_acknowledged() {
    std::vector<std::uint64_t> next;
    for (const Message& message : std::exchange(snapshot_output_.outgoing[kSender], {})) {
      const auto& ack = std::get<SnapshotAck>(message);
      if (ack.verdict == SnapshotAck::Verdict::kContinue) next.push_back(ack.next);
    }
    return next;
  }

  CoreStatus status_{.term = Term(3), .leader = kSender};
  SnapshotReceiver receiver_{options()};
  SnapshotOutput snapshot_output_;
};

using Numbers = std::vector<std::uint64_t>;

TEST_F(SnapshotReceiverTest, AtMostOneWindowOfChunksWaitsForTheDisk) {
  for (std::uint64_t number = 0; number < 4; ++number) chunk(number);
  EXPECT_EQ(jobs<WriteChunk>(), 2);
  stored(1);
  chunk(2);
  EXPECT_EQ(jobs<WriteChunk>(), 3);
}

TEST_F(SnapshotReceiverTest, AChunkIsAcknowledgedOnceItIsStored) {
  chunk(0);
  stored(0);
  chunk(1);
  EXPECT_EQ(take_acknowledged(), Numbers{});
  stored(1);
  stored(2);
  EXPECT_EQ(take_acknowledged(), (Numbers{1, 2}));
}

TEST_F(SnapshotReceiverTest, AProbeIsAnsweredOnlyWhenNothingWaitsForTheDisk) {
  chunk(0);
  stored(0);
  receive(kBeforeFirst, nullptr);
  EXPECT_EQ(take_acknowledged(), Numbers{}) << "0 would mean that the chunk is lost";
  stored(1);
  take_acknowledged();
  receive(kBeforeFirst, nullptr);
  EXPECT_EQ(take_acknowledged(), Numbers{1});
}

TEST_F(SnapshotReceiverTest, AfterARestartItContinuesWithTheFirstChunkThatIsNotStored) {
  chunk(9);
  chunk(10);
  EXPECT_EQ(jobs<OpenSink>(), 1);
  EXPECT_EQ(jobs<WriteChunk>(), 0);
  EXPECT_EQ(take_acknowledged(), Numbers{}) << "it is not known yet what is stored";
  stored(7);
  EXPECT_EQ(take_acknowledged(), Numbers{7});
  chunk(7);
  EXPECT_EQ(jobs<WriteChunk>(), 1);
}

TEST_F(SnapshotReceiverTest, ALostFirstChunkIsRequested) {
  receive(kBeforeFirst, nullptr);
  stored(0);
  EXPECT_EQ(take_acknowledged(), Numbers{0});
}

TEST_F(SnapshotReceiverTest, ATransferEndsWhenTheLogContainsItsEntries) {
  chunk(0);
  status_.commit = kSnapshotEnd.index;
  status_.durable = kSnapshotEnd.index.previous();
  receiver_.tick(status_, snapshot_output_);
  EXPECT_EQ(jobs<DropSink>(), 0);
  status_.durable = kSnapshotEnd.index;
  receiver_.tick(status_, snapshot_output_);
  EXPECT_EQ(jobs<DropSink>(), 1);
}

TEST_F(SnapshotReceiverTest, ADelayedChunkOfAnEarlierTransferDoesNotEndTheCurrentOne) {
  chunk(0);
  chunk(0, kTransfer - 1);
  EXPECT_EQ(jobs<OpenSink>(), 1);
  chunk(0, kTransfer + 1);
  EXPECT_EQ(jobs<OpenSink>(), 2);
  EXPECT_EQ(jobs<DropSink>(), 1);
}

TEST_F(SnapshotReceiverTest, ASnapshotThatEndsElsewhereThanAnnouncedIsRefused) {
  chunk(0);
  stored(1);
  receive(1, nullptr);
  const SinkFinished other{kTransfer, {.last = {kSnapshotEnd.index.next(), Term(3)}, .configuration = {}}};
  EXPECT_FALSE(receiver_.handle(other, snapshot_output_));
  EXPECT_EQ(jobs<DropSink>(), 1);
  const auto& last = std::get<SnapshotAck>(snapshot_output_.outgoing[kSender].back());
  EXPECT_EQ(last.verdict, SnapshotAck::Verdict::kRefused);
}

/// A second complete snapshot would take the place of the first one in SnapshotWorker.
TEST_F(SnapshotReceiverTest, NoTransferBeginsBeforeTheLastSnapshotIsInstalled) {
  chunk(0);
  stored(1);
  receive(1, nullptr);
  const SinkFinished finished{kTransfer, {.last = kSnapshotEnd, .configuration = {}}};
  ASSERT_TRUE(receiver_.handle(finished, snapshot_output_));
  receiver_.accepted(5);
  ASSERT_EQ(receiver_.persisted(5, Term(3), snapshot_output_), kTransfer);
  chunk(0, kTransfer + 1);
  receiver_.applied(kSnapshotEnd.index.previous());
  chunk(0, kTransfer + 1);
  EXPECT_EQ(jobs<OpenSink>(), 1);
  receiver_.applied(kSnapshotEnd.index);
  chunk(0, kTransfer + 1);
  EXPECT_EQ(jobs<OpenSink>(), 2);
}

}  // namespace
}  // namespace raft
