// Messages that no correct member sends, to a replica in every role. Whatever arrives, the replica keeps its
// invariants and does not abort.
#include <gtest/gtest.h>

#include <limits>
#include <utility>

#include "libraft/base/random.h"
#include "libraft/core/describe.h"
#include "libraft/replica/replica.h"
#include "tests/support/invariants.h"
#include "tests/support/memory_log.h"

namespace raft::hostile_messages_test {
namespace {

const NodeId kSelf(1);
const NodeId kPeer(2);
const NodeId kStranger(9);
constexpr std::uint64_t kLast = std::numeric_limits<std::uint64_t>::max();

ReplicaOptions options(std::uint64_t seed) {
  ReplicaOptions options;
  options.self = kSelf;
  options.seed = seed;
  options.core.election_ticks = 10;
  options.core.election_jitter_ticks = 10;
  options.core.heartbeat_ticks = 2;
  options.core.cache_bytes_max = 200;
  options.compaction = {.entries = 20, .bytes = 1000, .keep_entries = 5, .keep_bytes = 200};
  return options;
}

SnapshotInfo initial_state() {
  return {.last = {}, .configuration = {.index = {}, .members = {.voters = {kSelf, kPeer, NodeId(3)}}}};
}

/// A replica whose disk and state machine complete all work before the next step.
class Victim {
 public:
  explicit Victim(std::uint64_t seed) : replica_(*Replica::create(options(seed), log_, initial_state())) {}

  [[nodiscard]] CoreStatus status() const { return replica_.status(); }
  [[nodiscard]] const Core& core() const { return replica_.core(); }

  void receive(NodeId from, Message message) {
    ReplicaInput input;
    input.messages.push_back({from, {std::move(message)}});
    step(std::move(input));
  }
  void propose(const std::string& command) {
    ReplicaInput input;
    input.proposals.push_back(std::make_shared<const std::string>(command));
    step(std::move(input));
  }
  void tick() { step({.ticks = 1}); }
  /// Wins elections with the vote of a peer, or follows it, until the replica has this role.
  void change_to(RoleName role) {
    for (int i = 0; i < 1000 && status().role != role; ++i) {
      if (role == RoleName::kFollower) {
        receive(kPeer, AppendEntries{.term = status().term.next()});
      } else if (status().role == RoleName::kPreCandidate) {
        receive(kPeer, VoteReply{status().term.next(), true, true});
      } else if (status().role == RoleName::kCandidate) {
        receive(kPeer, VoteReply{status().term, false, true});
      } else {
        tick();
      }
    }
    ASSERT_EQ(status().role, role);
  }

 private:
  void step(ReplicaInput input) {
    do {
      input.persisted = std::exchange(persisted_, std::nullopt);
      input.snapshots = std::exchange(results_, {});
      input.synced = std::exchange(synced_, std::nullopt);
      input.applied = applied_.index;
      input.entries_read = std::exchange(entries_read_, {});
      complete(replica_.step(std::exchange(input, {})));
      const auto broken = broken_invariant(core());
      ASSERT_FALSE(broken) << *broken;
    } while (persisted_ || synced_ || !results_.empty() || !entries_read_.empty());
  }
  void complete(ReplicaWork work) {
    for (const LogReadRequest& read : work.log_reads) {
      auto entries = log_.read(read.first, read.last, read.bytes_max);
      ASSERT_TRUE(entries) << entries.error().text();
      entries_read_.push_back({.request = read, .entries = std::move(*entries)});
    }
    if (work.persist) {
      if (work.persist->base) {
        ASSERT_TRUE(log_.truncate_prefix(*work.persist->base));
      }
      ASSERT_TRUE(log_.append({work.persist->hard_state, work.persist->entries, work.persist->commit}));
      persisted_ = work.persist->sequence;
    }
    if (work.install) applied_ = received_.last;
    for (const Entry& entry : work.apply) {
      ASSERT_EQ(entry.index, applied_.index.next());
      applied_ = {entry.index, entry.term};
    }
    if (work.sync) synced_ = applied_.index;
    for (const SnapshotJob& job : work.jobs) complete(job);
  }
  /// A received snapshot contains what its sender has announced.
  void complete(const SnapshotJob& job) {
    if (const auto* open = std::get_if<OpenSource>(&job)) {
      results_.emplace_back(SourceOpened{open->transfer, applied_});
    } else if (const auto* read = std::get_if<ReadChunk>(&job)) {
      results_.emplace_back(ChunkRead{read->transfer, nullptr});
    } else if (const auto* sink = std::get_if<OpenSink>(&job)) {
      received_ = {.last = sink->snapshot.last,
                   .configuration = {.index = Index(sink->snapshot.transfer), .members = {}}};
      results_.emplace_back(ChunksStored{sink->snapshot.transfer, 0});
    } else if (const auto* write = std::get_if<WriteChunk>(&job)) {
      results_.emplace_back(ChunksStored{write->transfer, write->number + 1});
    } else if (const auto* finish = std::get_if<FinishSink>(&job)) {
      results_.emplace_back(SinkFinished{finish->transfer, received_});
    }
  }

  testing::MemoryLog log_;
  Replica replica_;
  EntryId applied_;
  SnapshotInfo received_;
  std::optional<std::uint64_t> persisted_;
  std::vector<EntriesRead> entries_read_;
  std::optional<Index> synced_;
  std::vector<SnapshotResult> results_;
};

/// Creates messages of every kind. Their numbers are often close to those that the victim uses.
class Attacker {
 public:
  explicit Attacker(std::uint64_t seed) : random_(seed) {}

  NodeId sender() { return random_.below(8) == 0 ? kStranger : NodeId(2 + random_.below(2)); }

  Message message(const CoreStatus& victim) {
    const Term term(near({victim.term.value()}));
    switch (random_.below(std::variant_size_v<Message>)) {
      case 0:
        return RequestVote{term, flag(), flag(), entry_id(victim), stored(victim)};
      case 1:
        return VoteReply{term, flag(), flag(), stored(victim)};
      case 2:
        return append(term, victim);
      case 3:
        return AppendReply{term, flag(), index(victim), entry_id(victim), near({0, 5})};
      case 4:
        return TimeoutNow{term};
      case 5:
        return ForwardProposals{term, {payload(), payload()}, flag()};
      case 6:
        return ReadIndexRequest{term, near({0})};
      case 7:
        return ReadIndexReply{term, near({0}), index(victim)};
      case 8:
        return SnapshotChunk{term, random_.below(4), entry_id(victim), near({0}),
                             flag() ? payload() : nullptr};
      case 9:
        return SnapshotAck{term, near({1}), near({0}), SnapshotAck::Verdict(random_.below(3))};
      case 10:
        return PeerMessage{term, payload()};
      default:
        return ElectionPriority{term, static_cast<std::uint8_t>(random_.next())};
    }
  }

 private:
  bool flag() { return random_.below(2) == 0; }
  /// Rarely any, or the victim would always count as reverted, and never lead.
  std::vector<StoredEntry> stored(const CoreStatus& victim) {
    if (random_.below(50) != 0) return {};
    return {{NodeId(1 + random_.below(4)), entry_id(victim)}};
  }
  SharedBytes payload() { return std::make_shared<const std::string>(random_.below(40), 'x'); }
  /// Returns one of the values or a neighbour, and sometimes an extreme or any number.
  std::uint64_t near(const std::vector<std::uint64_t>& values) {
    const std::uint64_t kind = random_.below(20);
    if (kind == 0) return kLast - random_.below(3);
    if (kind == 1) return random_.next();
    return values[random_.below(values.size())] + random_.below(4) - (kind < 6 ? 1 : 0);
  }
  Index index(const CoreStatus& victim) {
    return Index(near({0, victim.base.value(), victim.commit.value(), victim.last.index.value()}));
  }
  EntryId entry_id(const CoreStatus& victim) {
    if (random_.below(3) == 0) return victim.last;
    return {index(victim), Term(near({victim.term.value(), victim.last.term.value()}))};
  }
  Message append(Term term, const CoreStatus& victim) {
    AppendEntries append{
        .term = term, .previous = entry_id(victim), .commit = index(victim), .round = near({0, 5})};
    Index next = append.previous.index;
    Term entry_term(std::min(append.previous.term, term));
    for (std::uint64_t count = random_.below(6); count > 0; --count) {
      next = next.next();
      if (random_.below(4) == 0) entry_term = term;
      const auto type = static_cast<EntryType>(random_.below(3));
      Membership members{.voters = {kSelf, kPeer}};
      if (flag()) members = {.voters = {NodeId(random_.below(4))}, .outgoing = {kPeer}, .learners = {kSelf}};
      append.entries.push_back(
          {next, entry_term, type,
           type == EntryType::kConfiguration && random_.below(8) != 0
               ? std::make_shared<const std::string>(encode_membership(flag() ? members : Membership()))
               : payload()});
    }
    return append;
  }

  Random random_;
};

class HostileMessages : public ::testing::TestWithParam<RoleName> {};

TEST_P(HostileMessages, DoNotAbortAMember) {
  for (std::uint64_t seed = 1; seed <= 150; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Victim victim(seed);
    Attacker attacker(seed);
    victim.change_to(RoleName::kLeader);
    for (int i = 0; i < 10; ++i) victim.propose("command " + std::to_string(i));
    victim.receive(kPeer, AppendReply{.term = victim.status().term, .success = true, .match = Index(8)});
    victim.change_to(GetParam());
    for (int i = 0; i < 200 && !HasFailure(); ++i) {
      Message message = attacker.message(victim.status());
      SCOPED_TRACE(describe(message) + " to " + describe(victim.status()));
      victim.receive(attacker.sender(), std::move(message));
      if (i % 8 == 0) victim.tick();
    }
    ASSERT_FALSE(HasFailure());
  }
}

INSTANTIATE_TEST_SUITE_P(EachRole, HostileMessages,
                         ::testing::Values(RoleName::kFollower, RoleName::kPreCandidate, RoleName::kCandidate,
                                           RoleName::kLeader),
                         [](const auto& role) {
                           std::string text(name(role.param));
                           std::erase(text, '-');
                           return text;
                         });

/// Otherwise the next elections would need terms that do not exist, and there would never be a leader again.
TEST(HostileMessage, WithTheLastTermLeavesTermsForElections) {
  for (const Message& message :
       {Message(AppendEntries{.term = Term(kLast)}), Message(AppendReply{.term = Term(kLast)}),
        Message(VoteReply{.term = Term(kLast)}),
        Message(RequestVote{.term = Term(kLast), .transfer = true})}) {
    Victim victim(1);
    victim.receive(kPeer, message);
    EXPECT_LT(victim.status().term, Term(kCountMax)) << describe(message);
    victim.change_to(RoleName::kLeader);
  }
}

TEST(HostileMessage, WithALaterTermIsFollowedStepByStep) {
  Victim victim(1);
  const Term later(std::uint64_t{1} << 34U);
  for (int i = 0; i < 10; ++i) victim.receive(kPeer, AppendEntries{.term = later});
  EXPECT_EQ(victim.status().term, later);
  EXPECT_EQ(victim.status().leader, kPeer);
}

TEST(HostileMessage, FromAStrangerDoesNotChangeTheTerm) {
  Victim victim(1);
  victim.change_to(RoleName::kLeader);
  const Term term = victim.status().term;
  victim.receive(kStranger, AppendReply{.term = term.next()});
  victim.receive(kStranger, VoteReply{.term = term.next()});
  EXPECT_EQ(victim.status().term, term);
  EXPECT_EQ(victim.status().role, RoleName::kLeader);
}

TEST(HostileMessage, FromASecondLeaderInTheSameTermIsIgnored) {
  Victim victim(1);
  victim.receive(kPeer, AppendEntries{.term = Term(5)});
  victim.receive(kStranger, AppendEntries{.term = Term(5)});
  EXPECT_EQ(victim.status().leader, kPeer);
}

/// The follower's entry 2 has term 5. The message claims that it has term 1, and continues with this term.
TEST(HostileMessage, WithOtherCommittedEntriesIsRejected) {
  Victim victim(1);
  const Entry first{Index(1), Term(5), EntryType::kNoop, nullptr};
  const Entry second{Index(2), Term(5), EntryType::kNoop, nullptr};
  victim.receive(kPeer, AppendEntries{.term = Term(5), .commit = Index(2), .entries = {first, second}});
  ASSERT_EQ(victim.status().commit, Index(2));
  victim.receive(kPeer, AppendEntries{.term = Term(5),
                                      .previous = {Index(1), Term(1)},
                                      .commit = Index(3),
                                      .entries = {{Index(2), Term(1), EntryType::kNoop, nullptr},
                                                  {Index(3), Term(1), EntryType::kNoop, nullptr}}});
  EXPECT_EQ(victim.status().last, (EntryId{Index(2), Term(5)}));
}

}  // namespace
}  // namespace raft::hostile_messages_test
