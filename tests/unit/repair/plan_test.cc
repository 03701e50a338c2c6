// When a member repairs itself, and the formats of the record and of the reports.
#include "libraft/repair/plan.h"

#include <gtest/gtest.h>

#include "libraft/base/random.h"
#include "libraft/base/units.h"
#include "libraft/lifecycle/repairs.h"
#include "libraft/repair/check.h"

namespace raft::plan_test {
namespace {

constexpr std::uint64_t kCluster = 7;
constexpr Identity kSelf{.cluster = kCluster, .member = 1};
constexpr std::uint64_t kNow = 1'000'000;
constexpr std::uint64_t kDay = 86'400;

enum class Peer : std::uint8_t { kSilent, kSound, kWithoutState, kWithDamagedLog, kBehind, kForeign };
constexpr std::array kPeers{Peer::kSilent,         Peer::kSound,  Peer::kWithoutState,
                            Peer::kWithDamagedLog, Peer::kBehind, Peer::kForeign};

/// The peers have the IDs from 2 on.
RepairFacts facts_of(DamagedPart part, const std::vector<Peer>& peers) {
  RepairFacts facts{
      .damage = {.part = part, .error = {}, .needed = Index(50)},
      .owners = {kSelf},
      .is_own = [](const MemberInfo& member) { return member.peer_urls.front() == "http://m1:1"; },
      .now = kNow};
  PeerReport common;
  for (std::uint64_t id = 1; id <= peers.size() + 1; ++id) {
    common.configuration.voters.emplace_back(id);
    common.members.push_back({.id = NodeId(id), .peer_urls = {"http://m" + std::to_string(id) + ":1"}});
  }
  std::uint64_t id = 1;
  for (const Peer peer : peers) {
    PeerReport report = common;
    report.identity = {.cluster = peer == Peer::kForeign ? kCluster + 1 : kCluster, .member = ++id};
    report.files.has_sound_log = peer != Peer::kWithDamagedLog;
    if (peer != Peer::kWithoutState && peer != Peer::kWithDamagedLog)
      report.files.sound_state = Index(peer == Peer::kBehind ? 49 : 50);
    if (peer != Peer::kSilent) facts.reports.push_back(report);
  }
  return facts;
}

void check_all_clusters_that_begin_with(const std::vector<Peer>& peers) {
  const auto count = [&](Peer kind) { return static_cast<std::size_t>(std::ranges::count(peers, kind)); };
  const std::size_t logs = count(Peer::kSound) + count(Peer::kWithoutState) + count(Peer::kBehind);
  const std::size_t majority = ((peers.size() + 1) / 2) + 1;
  EXPECT_EQ(plan_repair(facts_of(DamagedPart::kState, peers)).has_value(),
            count(Peer::kSound) > 0 && logs + 1 >= majority);
  EXPECT_EQ(plan_repair(facts_of(DamagedPart::kLog, peers)).has_value(),
            count(Peer::kSound) + count(Peer::kBehind) > 0 && logs >= majority);
  if (peers.size() == 4) return;
  for (const Peer next : kPeers) {
    std::vector<Peer> more = peers;
    more.push_back(next);
    check_all_clusters_that_begin_with(more);
  }
}

TEST(RepairPlan, NeedsASoundStateAndAMajorityOfSoundLogs) {
  check_all_clusters_that_begin_with({});
}

TEST(RepairPlan, NeedsBothMajoritiesOfAJointConfiguration) {
  RepairFacts facts = facts_of(DamagedPart::kLog, {Peer::kSound, Peer::kSound});
  for (PeerReport& report : facts.reports) report.configuration.outgoing = {NodeId(1), NodeId(2), NodeId(9)};
  EXPECT_FALSE(plan_repair(facts));
}

TEST(RepairPlan, TakesTheIdentityThatTheClusterHasAtItsAddress) {
  RepairFacts facts = facts_of(DamagedPart::kLog, {Peer::kSound, Peer::kSound});
  facts.owners = {{.cluster = kCluster, .member = 2}, {.cluster = 99, .member = 1}};
  EXPECT_FALSE(plan_repair(facts));
  facts.owners.push_back(kSelf);
  EXPECT_EQ(plan_repair(facts).value().owner, kSelf);
}

TEST(RepairPlan, ReplacesNoMemberIfThatIsDisabled) {
  for (const DamagedPart part : {DamagedPart::kState, DamagedPart::kLog}) {
    RepairFacts facts = facts_of(part, {Peer::kSound, Peer::kSound});
    facts.may_replace = false;
    EXPECT_EQ(plan_repair(facts).has_value(), part == DamagedPart::kState);
  }
}

TEST(RepairPlan, RepairsADiskOnceADayButContinuesWithItsLog) {
  RepairFacts facts = facts_of(DamagedPart::kState, {Peer::kSound, Peer::kSound});
  facts.last = plan_repair(facts).value();
  EXPECT_EQ(plan_repair(facts).error().code, ErrorCode::kLimit);
  facts.damage.part = DamagedPart::kLog;
  EXPECT_EQ(plan_repair(facts).value().number, 2U);
  facts.last.is_under_way = false;
  for (const std::uint64_t now : {kNow - kDay + 1, kNow, kNow + kDay - 1}) {
    facts.now = now;
    EXPECT_EQ(plan_repair(facts).error().code, ErrorCode::kLimit);
  }
  facts.now = kNow + kDay;
  EXPECT_TRUE(plan_repair(facts));
}

TEST(DamagedPart, IsNotOneThatIsAbsentOrForeign) {
  const StoredRecord<Lineage> lineage{Content::kValid, {{.number = 1, .id = 5, .last = {}}}};
  const MemberParts whole{.identity = {Content::kValid, kSelf},
                          .owner = {Content::kValid, kSelf},
                          .state_lineage = lineage,
                          .log_lineage = lineage,
                          .has_log = true,
                          .has_state = true};
  const auto found = [&](const std::function<void(MemberParts&)>& change,
                         ErrorCode code = ErrorCode::kCorruption) {
    MemberParts parts = whole;
    change(parts);
    return find_damaged_part(parts, {code, "", ""}, DamagedPart::kState);
  };
  EXPECT_EQ(found([](MemberParts&) {}), DamagedPart::kState);
  EXPECT_EQ(found([](MemberParts&) {}, ErrorCode::kIo), std::nullopt);
  EXPECT_EQ(found([](MemberParts& parts) { parts.identity = {}; }), DamagedPart::kLog);
  EXPECT_EQ(found([](MemberParts& parts) { parts.owner.value.member = 3; }), DamagedPart::kLog);
  EXPECT_EQ(found([](MemberParts& parts) { parts.has_log = false; }), DamagedPart::kLog);
  EXPECT_EQ(found([](MemberParts& parts) { parts.identity.content = Content::kOfLaterRelease; }),
            std::nullopt);
  EXPECT_EQ(found([](MemberParts& parts) { parts.log_lineage.value[0].id = 6; }), std::nullopt);
  EXPECT_EQ(found([](MemberParts& parts) {
              parts.has_log = false;
              parts.log_lineage = {};
              parts.owner = {};
            }),
            std::nullopt);
}

TEST(RepairRecord, IsReadAsItWasWrittenOrNotAtAll) {
  const RepairRecord record = plan_repair(facts_of(DamagedPart::kLog, {Peer::kSound, Peer::kSound})).value();
  const std::string text = encode_repair_record(record);
  EXPECT_EQ(decode_repair_record(text), record);
  for (std::size_t place = 0; place < text.size(); ++place) {
    EXPECT_EQ(decode_repair_record(text.substr(0, place)), std::nullopt);
    for (unsigned bit = 1; bit < 256; bit *= 2) {
      std::string damaged = text;
      damaged[place] = static_cast<char>(static_cast<unsigned>(damaged[place]) ^ bit);
      EXPECT_EQ(decode_repair_record(damaged), std::nullopt);
    }
  }
}

TEST(PeerReport, IsReadAsItWasWrittenAndNeverWithAStateButNoVoters) {
  const MemberCodec codec{.encode =
                              [](const MemberInfo& member) {
                                return std::pair(std::to_string(member.id.value()), member.peer_urls.front());
                              },
                          .decode = [](std::string_view key, std::string_view value) -> Result<MemberInfo> {
                            return MemberInfo{.id = NodeId(parse_number<std::uint64_t>(key).value_or(0)),
                                              .peer_urls = {std::string(value)}};
                          }};
  const PeerReport report = facts_of(DamagedPart::kLog, {Peer::kSound}).reports.front();
  const std::string bytes = encode_peer_report(codec, report);
  EXPECT_EQ(decode_peer_report(codec, bytes), report);
  for (std::size_t size = 0; size < bytes.size(); ++size)
    EXPECT_EQ(decode_peer_report(codec, bytes.substr(0, size)), std::nullopt);
  Random random(1);
  for (int round = 0; round < 20'000; ++round) {
    std::string damaged = bytes;
    for (auto changes = 1 + random.below(3); changes > 0; --changes)
      damaged[random.below(damaged.size())] = static_cast<char>(random.below(round % 2 == 0 ? 4 : 256));
    const auto decoded = decode_peer_report(codec, damaged);
    ASSERT_FALSE(decoded && decoded->files.sound_state && decoded->configuration.voters.empty());
  }
}

TEST(DamageCheckInterval, GrowsWithTheFilesFromTenSecondsToAnHour) {
  EXPECT_EQ(damage_check_interval(0).count(), 10);
  EXPECT_EQ(damage_check_interval(2U << 20U).count(), 10);
  EXPECT_EQ(damage_check_interval(100U << 20U).count(), 400);
  EXPECT_EQ(damage_check_interval(1U << 30U).count(), 3600);
  EXPECT_EQ(damage_check_interval(UINT64_MAX).count(), 3600);
}

}  // namespace
}  // namespace raft::plan_test
