#include "libraft/replica/replica.h"

#include <gtest/gtest.h>

#include "tests/support/memory_log.h"

namespace raft::replica_test {
namespace {

ReplicaOptions single_member_options() {
  ReplicaOptions options;
  options.self = NodeId(1);
  return options;
}

/// The position of a state machine in a cluster with the members 1 to n.
SnapshotInfo state_of(std::size_t members, EntryId applied = {}) {
  SnapshotInfo state{.last = applied, .configuration = {}};
  for (std::uint64_t i = 1; i <= members; ++i) state.configuration.members.voters.emplace_back(i);
  return state;
}

SharedBytes bytes(std::string text) {
  return std::make_shared<const std::string>(std::move(text));
}

/// Steps a replica, and does its reads and writes at once.
class ReplicaHarness {
 public:
  ReplicaHarness(const ReplicaOptions& options, testing::MemoryLog& log, const SnapshotInfo& state)
      : log_(log), replica_(*Replica::create(options, log, state)) {}

  ReplicaWork step(ReplicaInput input) {
    input.entries_read = std::exchange(entries_read_, {});
    ReplicaWork work = replica_.step(std::move(input));
    for (const LogReadRequest& read : work.log_reads)
      entries_read_.push_back(
          {.request = read, .entries = *log_.read(read.first, read.last, read.bytes_max)});
    if (work.persist) {
      if (work.persist->base) {
        EXPECT_TRUE(log_.truncate_prefix(*work.persist->base));
      }
      LogBatch batch{work.persist->hard_state, work.persist->entries, work.persist->commit};
      EXPECT_TRUE(log_.append(batch));
      persisted_ = work.persist->sequence;
    }
    for (const Entry& entry : work.apply) applied_.push_back(entry);
    return work;
  }
  /// Steps until all completed writes were reported to the replica, and it has no more work.
  void settle() {
    while (persisted_ || !entries_read_.empty()) {
      ReplicaInput input;
      input.persisted = std::exchange(persisted_, std::nullopt);
      step(std::move(input));
    }
  }
  void tick_until_leader() {
    for (int i = 0; i < 200 && replica_.status().role != RoleName::kLeader; ++i) {
      step({.ticks = 1});
      settle();
    }
    ASSERT_EQ(replica_.status().role, RoleName::kLeader);
  }

  testing::MemoryLog& log_;
  Replica replica_;
  std::optional<std::uint64_t> persisted_;
  std::vector<EntriesRead> entries_read_;
  std::vector<Entry> applied_;
};

TEST(Replica, AppliesAProposalOnceItIsDurable) {
  testing::MemoryLog log;
  ReplicaHarness harness(single_member_options(), log, state_of(1));
  harness.tick_until_leader();
  ReplicaInput input;
  input.proposals.push_back(bytes("put"));
  harness.step(std::move(input));
  EXPECT_EQ(harness.applied_.size(), 1U) << "only the no-op: the write is not reported durable yet";
  harness.settle();
  ASSERT_EQ(harness.applied_.size(), 2U);
  EXPECT_EQ(harness.applied_[1].bytes(), "put");
}

TEST(Replica, TicksThatWereSleptThroughDoNotShortenThePromiseToTheLeader) {
  testing::MemoryLog log;
  ReplicaOptions options = single_member_options();
  options.core.lease_reads = true;
  ReplicaHarness harness(options, log, state_of(3));
  const auto heartbeat_after = [&](std::uint32_t ticks) {
    ReplicaInput input;
    input.ticks = input.slept_ticks = ticks;
    input.messages.push_back(
        {NodeId(2),
         {AppendEntries{.term = Term(9), .previous = {}, .commit = {}, .round = 0, .entries = {}}}});
    harness.step(std::move(input));
    harness.settle();
  };
  harness.step({.ticks = 1});
  EXPECT_EQ(harness.replica_.quiet_ticks(), 0U) << "there is no leader";
  heartbeat_after(0);
  ASSERT_GT(harness.replica_.quiet_ticks(), options.core.heartbeat_ticks);
  heartbeat_after(options.core.heartbeat_ticks);
  EXPECT_EQ(harness.replica_.core().shared().granted_lease_ticks, options.core.election_ticks);
  harness.step({.ticks = 2 * options.core.heartbeat_ticks});
  EXPECT_EQ(harness.replica_.quiet_ticks(), 0U) << "a heartbeat is overdue";
}

TEST(Replica, HoldsProposalsUntilThereIsALeader) {
  testing::MemoryLog log;
  ReplicaHarness harness(single_member_options(), log, state_of(1));
  ReplicaInput input;
  input.proposals.push_back(bytes("early"));
  harness.step(std::move(input));
  harness.tick_until_leader();
  harness.step({.ticks = 1});
  harness.settle();
  ASSERT_EQ(harness.applied_.size(), 2U);
  EXPECT_EQ(harness.applied_[1].bytes(), "early");
}

TEST(Replica, AppendsABoundProposalOnlyInItsTerm) {
  testing::MemoryLog log;
  ReplicaHarness harness(single_member_options(), log, state_of(1));
  ReplicaInput early;
  early.bound_proposals.push_back({bytes("early"), harness.replica_.status().term});
  harness.step(std::move(early));
  harness.tick_until_leader();
  const Term term = harness.replica_.status().term;
  ReplicaInput input;
  input.bound_proposals = {{bytes("stale"), Term(term.value() - 1)}, {bytes("now"), term}};
  input.messages.push_back({NodeId(9), {ForwardProposals{term, {bytes("of a stranger")}, true}}});
  harness.step(std::move(input));
  harness.step({.ticks = 1});
  harness.settle();
  ASSERT_EQ(harness.applied_.size(), 2U);
  EXPECT_EQ(harness.applied_[1].bytes(), "now");
}

TEST(Replica, DropsAHeldProposalAfterItsTimeout) {
  testing::MemoryLog log;
  ReplicaHarness harness(single_member_options(), log, state_of(3));
  ReplicaInput input;
  input.proposals.push_back(bytes("lost"));
  harness.step(std::move(input));
  for (int i = 0; i < 501; ++i) harness.step({.ticks = 1});
  AppendEntries heartbeat{.term = Term(9), .previous = {}, .commit = {}, .round = 0, .entries = {}};
  ReplicaInput leader;
  leader.messages.push_back({NodeId(2), {heartbeat}});
  harness.step(std::move(leader));
  harness.settle();
  const ReplicaWork work = harness.step({.ticks = 1});
  for (const auto& [to, messages] : work.outgoing) {
    for (const Message& message : messages) EXPECT_FALSE(std::holds_alternative<ForwardProposals>(message));
  }
}

TEST(Replica, AnswersReadsOfASingleVoterAtOnce) {
  testing::MemoryLog log;
  ReplicaHarness harness(single_member_options(), log, state_of(1));
  harness.tick_until_leader();
  ReplicaInput input;
  input.read_tickets = {7, 8};
  const ReplicaWork work = harness.step(std::move(input));
  ASSERT_EQ(work.reads.size(), 1U);
  EXPECT_EQ(work.reads[0].tickets, (std::vector<std::uint64_t>{7, 8}));
  EXPECT_EQ(work.reads[0].index, Index(1));
}

/// Returns the ID of the read index request in `work`, if there is one.
std::optional<std::uint64_t> read_request(const ReplicaWork& work) {
  for (const auto& [to, messages] : work.outgoing) {
    for (const Message& message : messages) {
      if (const auto* request = std::get_if<ReadIndexRequest>(&message)) return request->id;
    }
  }
  return std::nullopt;
}

TEST(Replica, AFollowerServesReadsAfterAnyNumberOfLostResponses) {
  testing::MemoryLog log;
  ReplicaOptions options = single_member_options();
  options.core.reads_max = 4;
  ReplicaHarness harness(options, log, state_of(3));
  ReplicaInput heartbeat;
  heartbeat.messages.push_back({NodeId(2), {AppendEntries{.term = Term(9)}}});
  harness.step(std::move(heartbeat));
  harness.settle();
  std::optional<std::uint64_t> newest;
  for (std::uint64_t ticket = 1; ticket <= 20; ++ticket) {
    ReplicaInput input;
    input.read_tickets = {ticket};
    newest = read_request(harness.step(std::move(input)));
    ASSERT_TRUE(newest) << "read " << ticket;
  }
  ReplicaInput response;
  response.messages.push_back(
      {NodeId(2), {ReadIndexReply{.term = Term(9), .id = *newest, .index = Index()}}});
  const ReplicaWork work = harness.step(std::move(response));
  ASSERT_EQ(work.reads.size(), 1U);
  ASSERT_EQ(work.reads[0].tickets.size(), 20U) << "the response also serves the earlier reads";
  EXPECT_EQ(work.reads[0].tickets.back(), 20U);
}

TEST(Replica, AppliesTheRemainingEntriesFromDiskAfterARestart) {
  testing::MemoryLog log;
  {
    ReplicaHarness harness(single_member_options(), log, state_of(1));
    harness.tick_until_leader();
    ReplicaInput input;
    input.proposals = {bytes("one"), bytes("two")};
    harness.step(std::move(input));
    harness.settle();
  }
  log.reopen();
  ReplicaHarness harness(single_member_options(), log, state_of(1, {Index(1), Term(1)}));
  harness.tick_until_leader();
  ASSERT_EQ(harness.applied_.size(), 3U);
  EXPECT_EQ(harness.applied_[0].bytes(), "one");
  EXPECT_EQ(harness.applied_[1].bytes(), "two");
  EXPECT_EQ(harness.applied_[2].type, EntryType::kNoop);
}

TEST(Replica, AStepReadsOnlyALimitedNumberOfEntriesToApplyFromDisk) {
  testing::MemoryLog log;
  {
    ReplicaHarness harness(single_member_options(), log, state_of(1));
    harness.tick_until_leader();
    ReplicaInput input;
    for (int i = 0; i < 5; ++i) input.proposals.push_back(bytes("12345678"));
    harness.step(std::move(input));
    harness.settle();
  }
  log.reopen();
  ReplicaOptions options = single_member_options();
  options.core.append_bytes_max = 10;
  ReplicaHarness harness(options, log, state_of(1, {Index(1), Term(1)}));
  for (int i = 0; i < 200 && harness.applied_.empty(); ++i) {
    ReplicaInput input{.ticks = 1};
    input.persisted = std::exchange(harness.persisted_, std::nullopt);
    harness.step(std::move(input));
  }
  EXPECT_EQ(harness.applied_.size(), 1U);
  EXPECT_EQ(harness.entries_read_.size(), 1U);
  harness.settle();
  EXPECT_EQ(harness.applied_.size(), 6U);
}

TEST(Replica, OnlyOneReadFromDiskIsInProgressForEachPeer) {
  testing::MemoryLog log;
  ReplicaOptions options = single_member_options();
  options.core.append_bytes_max = 10;
  options.core.cache_bytes_max = 0;
  SnapshotInfo state = state_of(1);
  state.configuration.members.learners = {NodeId(2), NodeId(3)};
  ReplicaHarness harness(options, log, state);
  harness.tick_until_leader();
  ReplicaInput input;
  for (int i = 0; i < 5; ++i) input.proposals.push_back(bytes("12345678"));
  harness.step(std::move(input));
  harness.settle();
  const Term term = harness.replica_.status().term;
  // Both learners have only the first entry.
  ReplicaInput replies;
  for (const NodeId peer : {NodeId(2), NodeId(3)}) {
    replies.messages.push_back({peer, {AppendReply{.term = term, .success = true, .match = Index(1)}}});
  }
  harness.step(std::move(replies));
  std::size_t sent = 0;
  while (!harness.entries_read_.empty()) {
    for (const auto& [to, messages] : harness.step({}).outgoing) {
      std::size_t in_step = 0;
      for (const Message& message : messages) {
        const auto* append = std::get_if<AppendEntries>(&message);
        if (append != nullptr) in_step += append->entries.size();
      }
      EXPECT_LE(in_step, 1U);
      sent += in_step;
    }
  }
  EXPECT_EQ(sent, 2 * 5U);
}

TEST(Replica, AppliesCommittedEntriesAfterARestartWithoutALeader) {
  testing::MemoryLog log;
  const Entry one{Index(1), Term(1), EntryType::kCommand, bytes("one")};
  const Entry two{Index(2), Term(1), EntryType::kCommand, bytes("two")};
  {
    ReplicaHarness harness(single_member_options(), log, state_of(3));
    ReplicaInput input;
    input.messages.push_back(
        {NodeId(2), {AppendEntries{.term = Term(1), .commit = Index(1), .entries = {one, two}}}});
    harness.step(std::move(input));
  }
  log.reopen();
  ReplicaHarness harness(single_member_options(), log, state_of(3));
  harness.step({.ticks = 1});
  harness.settle();
  ASSERT_EQ(harness.applied_.size(), 1U) << "the second entry is not known to be committed";
  EXPECT_EQ(harness.applied_[0].bytes(), "one");
}

TEST(Replica, RejectsAStateThatIsAheadOfTheLog) {
  testing::MemoryLog log;
  const auto refused = Replica::create(single_member_options(), log, state_of(1, {Index(5), Term(1)}));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::kCorruption);
}

TEST(Replica, BeginsAtTheCommitIndexThatItsProgramKnowsIfTheLogHasThatEntry) {
  testing::MemoryLog log;
  LogBatch batch{.hard_state = HardState{.term = Term(1)}};
  for (const std::uint64_t index : {1U, 2U, 3U})
    batch.entries.push_back(
        {.index = Index(index), .term = Term(1), .type = EntryType::kCommand, .payload = bytes("a")});
  ASSERT_TRUE(log.append(batch));
  log.reopen();
  const auto commit_with = [&](Index known) {
    return Replica::create(single_member_options(), log, state_of(3), {}, false, known)
        .value()
        .status()
        .commit;
  };
  EXPECT_EQ(commit_with(Index(2)), Index(2));
  EXPECT_EQ(commit_with(Index(4)), Index());
}

TEST(Replica, LimitsTheEntriesThatWaitToBeApplied) {
  testing::MemoryLog log;
  ReplicaOptions options = single_member_options();
  options.applying_bytes_max = 10;
  ReplicaHarness harness(options, log, state_of(1));
  harness.tick_until_leader();
  ReplicaInput input;
  for (int i = 0; i < 5; ++i) input.proposals.push_back(bytes("12345678"));
  harness.step(std::move(input));
  harness.settle();
  const std::size_t given = harness.applied_.size();
  EXPECT_LT(given, 6U);
  ReplicaInput applied;
  applied.applied = harness.applied_.back().index;
  harness.step(std::move(applied));
  EXPECT_GT(harness.applied_.size(), given);
}

}  // namespace
}  // namespace raft::replica_test
