// Limits of snapshot transfers: how many there are at a time, how many chunks are unacknowledged, and when a
// transfer is aborted.
#include "libraft/replica/snapshot_senders.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace raft {
namespace {

const NodeId kPeer(2);
constexpr EntryId kLastIncludedEntry{Index(40), Term(3)};
constexpr TransferId kFirst = 100;

class SnapshotSendersTest : public ::testing::Test {
 protected:
  static SnapshotOptions options() {
    return {.chunk_bytes = 4,
            .window_chunks = 3,
            .transit_ticks = 5,
            .bytes_per_tick = 64,
            .transfers_max = 2,
            .probe_ticks = 3,
            .give_up_ticks = 80};
  }
  template <class Job>
  long jobs() const {
    return std::count_if(snapshot_output_.jobs.begin(), snapshot_output_.jobs.end(),
                         [](const SnapshotJob& job) { return std::holds_alternative<Job>(job); });
  }
  void open(NodeId peer, TransferId id) {
    senders_.begin(peer, snapshot_output_);
    senders_.handle(SourceOpened{id, kLastIncludedEntry}, {}, snapshot_output_);
  }
  void chunk_read() {
    ++chunks_read_;
    senders_.handle(ChunkRead{kFirst, std::make_shared<const std::string>("abcd")}, Term(3),
                    snapshot_output_);
  }
  void acknowledge(std::uint64_t next) {
    senders_.acknowledged(kPeer, SnapshotAck{.term = Term(3), .transfer = kFirst, .next = next},
                          snapshot_output_);
  }
  void ticks(std::uint32_t count) {
    for (std::uint32_t i = 0; i < count; ++i) senders_.tick(snapshot_output_);
  }
  /// Returns the numbers of the chunks that were sent since the last call. A probe counts as -1.
  std::vector<int> take_sent() {
    std::vector<int> numbers;
    for (const Message& message : std::exchange(snapshot_output_.outgoing[kPeer], {})) {
      const auto& chunk = std::get<SnapshotChunk>(message);
      numbers.push_back(chunk.bytes ? static_cast<int>(chunk.number) : -1);
    }
    return numbers;
  }

  SnapshotSenders senders_{options(), kFirst};
  SnapshotOutput snapshot_output_;
  long chunks_read_ = 0;
};

TEST_F(SnapshotSendersTest, TheNumberOfTransfersIsLimited) {
  for (std::uint64_t peer = 2; peer <= 4; ++peer) senders_.begin(NodeId(peer), snapshot_output_);
  EXPECT_EQ(jobs<OpenSource>(), 2);
  const auto ended = senders_.take_ended();
  ASSERT_EQ(ended.size(), 1U) << "the core is notified, and requests it again";
  EXPECT_EQ(ended.front().peer, NodeId(4));
  EXPECT_EQ(ended.front().match, std::nullopt);
}

TEST_F(SnapshotSendersTest, AnotherTransferCanStartWhenOneHasEnded) {
  for (std::uint64_t peer = 2; peer <= 3; ++peer) senders_.begin(NodeId(peer), snapshot_output_);
  senders_.failed(kFirst, snapshot_output_);
  senders_.begin(NodeId(4), snapshot_output_);
  EXPECT_EQ(jobs<OpenSource>(), 3);
  EXPECT_EQ(senders_.take_ended().size(), 1U);
}

TEST_F(SnapshotSendersTest, ASecondRequestForAPeerStartsNoSecondTransfer) {
  senders_.begin(kPeer, snapshot_output_);
  senders_.begin(kPeer, snapshot_output_);
  EXPECT_EQ(jobs<OpenSource>(), 1);
}

TEST_F(SnapshotSendersTest, TheWindowGrowsUpToItsMaximumWhileChunksArriveInTime) {
  open(kPeer, kFirst);
  chunk_read();
  EXPECT_EQ(jobs<ReadChunk>(), 1) << "the window begins with one chunk";
  for (std::uint64_t next = 1; next <= 6; ++next) {
    acknowledge(next);
    while (jobs<ReadChunk>() > chunks_read_) chunk_read();
  }
  EXPECT_EQ(jobs<ReadChunk>(), 6 + 3) << "six acknowledged chunks, and a full window";
}

TEST_F(SnapshotSendersTest, ByDefaultAFastReceiverDoesNotWaitForTicks) {
  const SnapshotOptions usual;
  SnapshotSenders senders(usual, kFirst);
  senders.begin(kPeer, snapshot_output_);
  senders.handle(SourceOpened{kFirst, kLastIncludedEntry}, {}, snapshot_output_);
  const auto chunk = std::make_shared<const std::string>(usual.chunk_bytes, 'x');
  for (std::uint64_t next = 1; next * chunk->size() <= 64U << 20U; ++next) {
    ASSERT_EQ(jobs<ReadChunk>(), static_cast<long>(next));
    senders.handle(ChunkRead{kFirst, chunk}, Term(3), snapshot_output_);
    senders.acknowledged(kPeer, SnapshotAck{.term = Term(3), .transfer = kFirst, .next = next},
                         snapshot_output_);
  }
}

TEST_F(SnapshotSendersTest, TheWindowShrinksToOneChunkWhileChunksArriveLate) {
  open(kPeer, kFirst);
  chunk_read();
  for (std::uint64_t next = 1; next <= 6; ++next) {
    acknowledge(next);
    while (jobs<ReadChunk>() > chunks_read_) chunk_read();
  }
  for (std::uint64_t next = 7; next <= 12; ++next) {
    ticks(options().transit_ticks + 1);
    acknowledge(next);
    while (jobs<ReadChunk>() > chunks_read_) chunk_read();
  }
  EXPECT_EQ(jobs<ReadChunk>(), 12 + 1);
}

TEST_F(SnapshotSendersTest, ChunksThatArriveLateAreNotSentAgain) {
  open(kPeer, kFirst);
  chunk_read();
  EXPECT_EQ(take_sent(), std::vector{0});
  ticks(20);
  const std::vector<int> sent = take_sent();
  EXPECT_EQ(sent, std::vector<int>(sent.size(), -1)) << "only probes";
  EXPECT_FALSE(sent.empty());
  acknowledge(1);
  acknowledge(1);  // the answer to a probe
  chunk_read();
  EXPECT_EQ(take_sent(), std::vector{1});
}

TEST_F(SnapshotSendersTest, ProbesDoNotGrowWithTheNumberOfTerms) {
  const std::vector<TermStart> starts{{Index(2), Term(1), Term(0), 10},
                                      {Index(20), Term(2), Term(1), 20},
                                      {Index(30), Term(3), Term(2), 30},
                                      {Index(50), Term(4), Term(3), 40}};
  const auto take_terms = [&] {
    std::vector<std::uint64_t> terms;
    const auto sent = std::exchange(snapshot_output_.outgoing[kPeer], {});
    for (const TermStart& start : std::get<SnapshotChunk>(sent.at(0)).term_starts)
      terms.push_back(start.term.value());
    return terms;
  };
  senders_.begin(kPeer, snapshot_output_);
  senders_.handle(SourceOpened{kFirst, kLastIncludedEntry}, starts, snapshot_output_);
  chunk_read();
  EXPECT_EQ(take_terms(), (std::vector<std::uint64_t>{1, 2, 3})) << "the first chunk";
  ticks(options().probe_ticks);
  EXPECT_EQ(take_terms(), std::vector<std::uint64_t>{3}) << "a probe";
  acknowledge(1);
  senders_.handle(ChunkRead{kFirst, nullptr}, Term(3), snapshot_output_);
  EXPECT_EQ(take_terms(), (std::vector<std::uint64_t>{1, 2, 3})) << "the end";
}

TEST_F(SnapshotSendersTest, ChunksThatAreLostAreSentAgainOnce) {
  open(kPeer, kFirst);
  chunk_read();
  acknowledge(1);
  chunk_read();
  chunk_read();
  acknowledge(1);
  EXPECT_EQ(take_sent(), (std::vector{0, 1, 2})) << "it is not known yet whether they are lost";
  ticks(options().probe_ticks);
  EXPECT_EQ(take_sent(), std::vector{-1});
  acknowledge(1);
  acknowledge(1);
  EXPECT_EQ(take_sent(), (std::vector{1, 2}));
}

TEST_F(SnapshotSendersTest, TheTimeUntilTheNextProbeAdaptsToTheConnection) {
  open(kPeer, kFirst);
  chunk_read();
  ticks(4);
  acknowledge(1);
  chunk_read();
  take_sent();
  ticks(4 + 4 + options().probe_ticks - 1);
  EXPECT_TRUE(take_sent().empty());
  ticks(1);
  EXPECT_EQ(take_sent(), std::vector{-1});
}

TEST_F(SnapshotSendersTest, ATransferToASilentPeerIsAbortedAfterTheTimeout) {
  open(kPeer, kFirst);
  ticks(options().give_up_ticks - 1);
  EXPECT_TRUE(senders_.take_ended().empty());
  ticks(1);
  EXPECT_EQ(senders_.take_ended().size(), 1U);
  EXPECT_TRUE(senders_.empty());
  EXPECT_EQ(jobs<CloseSource>(), 1);
}

TEST_F(SnapshotSendersTest, ATransferToAPeerThatRespondsIsNotAborted) {
  open(kPeer, kFirst);
  for (int i = 0; i < 5; ++i) {
    ticks(options().give_up_ticks - 1);
    acknowledge(0);
  }
  EXPECT_TRUE(senders_.take_ended().empty());
}

/// The receiver's machine lost power, and with it the end of what it had acknowledged.
TEST_F(SnapshotSendersTest, ATransferIsAbortedIfThePeerNeedsChunksThatWereDiscarded) {
  open(kPeer, kFirst);
  chunk_read();
  acknowledge(1);
  chunk_read();
  acknowledge(0);
  EXPECT_TRUE(senders_.take_ended().empty()) << "this may be a late message";
  ticks(options().probe_ticks);
  acknowledge(0);
  EXPECT_EQ(senders_.take_ended().size(), 1U);
}

TEST_F(SnapshotSendersTest, EntriesAfterTheSnapshotAreNeededUntilThePeerHasCaughtUp) {
  const auto needed_if_match = [this](std::optional<Index> match) {
    return senders_.needed_entries([match](NodeId) { return match; });
  };
  EXPECT_FALSE(needed_if_match(Index(90)));
  open(kPeer, kFirst);
  chunk_read();
  ASSERT_TRUE(needed_if_match(std::nullopt));
  EXPECT_EQ(needed_if_match(std::nullopt)->after, kLastIncludedEntry.index);
  EXPECT_EQ(needed_if_match(std::nullopt)->snapshot_bytes, 4U);
  senders_.acknowledged(
      kPeer,
      SnapshotAck{
          .term = Term(3), .transfer = kFirst, .next = 1, .verdict = SnapshotAck::Verdict::kInstalled},
      snapshot_output_);
  ASSERT_TRUE(needed_if_match(Index(50)));
  EXPECT_EQ(needed_if_match(Index(50))->after, Index(50));
  EXPECT_FALSE(needed_if_match(std::nullopt)) << "it has caught up";
  EXPECT_FALSE(needed_if_match(Index(60)));
}

TEST_F(SnapshotSendersTest, FailuresAreCountedAndThePauseAfterThemGrowsUntilOneSucceeds) {
  TransferId next = kFirst;
  const auto ticks_until_transfer = [&](SnapshotAck::Verdict verdict) {
    int waited = 0;
    for (snapshot_output_.jobs.clear(); open(kPeer, next), jobs<OpenSource>() == 0; ++waited) ticks(1);
    senders_.acknowledged(kPeer, {.term = Term(3), .transfer = next++, .next = 0, .verdict = verdict},
                          snapshot_output_);
    const bool is_installed = verdict == SnapshotAck::Verdict::kInstalled;
    EXPECT_EQ(std::get<CloseSource>(snapshot_output_.jobs.back()).is_installed, is_installed);
    const std::vector<SnapshotEnded> verdicts = senders_.take_verdicts();
    EXPECT_TRUE(verdicts.size() == 1 && verdicts.front().match.has_value() == is_installed);
    return waited;
  };
  for (const int pause : {0, 0, 3, 6, 12, 24, 48, 48})
    EXPECT_EQ(ticks_until_transfer(SnapshotAck::Verdict::kRefused), pause);
  EXPECT_EQ(ticks_until_transfer(SnapshotAck::Verdict::kInstalled), 48);
  EXPECT_EQ(ticks_until_transfer(SnapshotAck::Verdict::kRefused), 0);
}

TEST_F(SnapshotSendersTest, ASourceThatOpensAfterTheTransferHasEndedIsClosed) {
  senders_.begin(kPeer, snapshot_output_);
  ticks(options().give_up_ticks);
  senders_.handle(SourceOpened{kFirst, kLastIncludedEntry}, {}, snapshot_output_);
  EXPECT_EQ(jobs<CloseSource>(), 2);
  EXPECT_EQ(jobs<ReadChunk>(), 0);
}

}  // namespace
}  // namespace raft
