// Enumerates the inputs of the decision about a data directory.
#include "libkv/directory/survey.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <functional>
#include <set>
#include <vector>

namespace kv::survey_test {
namespace {

using raft::Content;
using raft::Index;
using raft::MemberParts;
using raft::PartFault;
using raft::Term;

constexpr raft::Identity kSelf{1, 2};
constexpr raft::StartRecord kFirst{.number = 1, .id = 11, .last = Index(1)};
constexpr raft::StartRecord kSecond{.number = 2, .id = 22, .last = Index(5)};
constexpr raft::StartRecord kOtherSecond{.number = 2, .id = 33, .last = Index(5)};

template <class T>
std::vector<raft::StoredRecord<T>> records(const std::vector<T>& valid) {
  std::vector<raft::StoredRecord<T>> all{
      {Content::kMissing}, {Content::kDamaged}, {Content::kOfLaterRelease}};
  for (const T& value : valid) all.push_back({Content::kValid, value});
  return all;
}

/// The log has the entries 3 and 4 of term 1, and 5 to 8 of term 2.
raft::OpenedParts having_applied(std::uint64_t index, std::uint64_t term) {
  return {.applied = {Index(index), Term(term)},
          .base = {Index(2), Term(1)},
          .last = Index(8),
          .runs = {{Index(3), Term(1)}, {Index(5), Term(2)}}};
}

void for_all_flags(MemberParts parts, const std::function<void(const MemberParts&)>& visit) {
  const std::array flags{&parts.has_log,        &parts.has_rest_of_log, &parts.has_state,
                         &parts.is_first_start, &parts.is_recovered,    &parts.log_was_elsewhere};
  const std::vector<std::optional<raft::OpenedParts>> all_opened{
      std::nullopt,         having_applied(1, 1), having_applied(2, 1), having_applied(4, 1),
      having_applied(4, 2), having_applied(8, 2), having_applied(9, 2)};
  for (unsigned bits = 0; bits < 1U << flags.size(); ++bits) {
    for (std::size_t i = 0; i < flags.size(); ++i) *flags[i] = (bits >> i & 1U) != 0;
    for (const auto& opened : all_opened) {
      parts.opened = opened;
      if (!opened || (parts.has_log && parts.has_state)) visit(parts);
    }
  }
}

void for_all_parts(const std::function<void(const MemberParts&)>& visit) {
  for (const auto& identity : records<raft::Identity>({kSelf})) {
    for (const auto& owner : records<raft::Identity>({kSelf, {1, 3}, {4, 2}})) {
      for (const auto& of_state : records<raft::Lineage>({{kFirst}, {kSecond}})) {
        for (const auto& of_log :
             records<raft::Lineage>({{kFirst}, {kFirst, kSecond}, {kFirst, kOtherSecond}})) {
          for_all_flags(
              {.identity = identity, .owner = owner, .state_lineage = of_state, .log_lineage = of_log},
              visit);
        }
      }
    }
  }
}

/// What must be true whenever a member starts, said without the order of the rules.
bool is_safe(const MemberParts& parts) {
  if (parts.identity.content == Content::kMissing) return !parts.has_log && !parts.has_state;
  if (!parts.identity.is_valid()) return false;
  if (!parts.has_log) return parts.is_first_start && !parts.has_state;
  const raft::Identity owner = parts.owner.is_valid() ? parts.owner.value : kSelf;
  if (owner != kSelf && !(parts.is_recovered && owner.member == kSelf.member)) return false;
  const raft::Lineage& of_log = parts.log_lineage.value;
  const bool can_tell = parts.state_lineage.is_valid() && parts.log_lineage.is_valid();
  if (can_tell && std::ranges::count(of_log, parts.state_lineage.value.back()) == 0) return false;
  if (!parts.opened) return true;
  const auto [index, term] = parts.opened->applied;
  if (can_tell && parts.state_lineage.value.back() != of_log.back() && index > of_log.back().last)
    return false;
  return index >= Index(2) && index <= Index(8) && term == Term(index < Index(5) ? 1 : 2);
}

Survey survey_of(const MemberParts& parts) {
  return {.parts = parts,
          .root = "/d",
          .member = "/d/member",
          .home = "/d/home",
          .log = "/log",
          .usual_log = "/d/wal"};
}

TEST(Survey, NoUnsafeCombinationOfPartsStartsAndEachFaultHasARemedy) {
  std::set<PartFault> seen;
  for_all_parts([&](const MemberParts& parts) {
    const auto fault = raft::find_fault(parts);
    if (!fault) {
      ASSERT_TRUE(is_safe(parts));
      return;
    }
    if (!seen.insert(*fault).second) return;
    const Refusal refusal = explain(*fault, survey_of(parts));
    EXPECT_TRUE(refusal.fault.where.starts_with("/") && !refusal.fault.what.empty() &&
                !refusal.remedy.empty());
  });
  EXPECT_EQ(seen.size(), static_cast<std::size_t>(PartFault::kGap) + 1);
}

TEST(Survey, AMemberNeverStartsWithALogThatTheToolsLeaveOut) {
  for_all_parts([](const MemberParts& parts) {
    if (!parts.identity.is_valid() || !raft::find_foreign_log(parts)) return;
    const auto fault = raft::find_fault(parts);
    ASSERT_TRUE(fault);
    // These would suggest that the log is only damaged.
    ASSERT_TRUE(fault != PartFault::kLogLost && fault != PartFault::kDamagedOwner &&
                fault != PartFault::kGap);
  });
}

TEST(Survey, NoDamagedOrMissingFileOfProofStopsAMemberAlone) {
  const MemberParts sound{.identity = {Content::kValid, kSelf},
                          .owner = {Content::kValid, kSelf},
                          .state_lineage = {Content::kValid, {kSecond}},
                          .log_lineage = {Content::kValid, {kFirst, kSecond}},
                          .has_log = true,
                          .has_state = true,
                          .opened = having_applied(8, 2)};
  EXPECT_FALSE(raft::find_fault(sound));
  for (const Content content : {Content::kMissing, Content::kDamaged}) {
    std::array changed{sound, sound, sound};
    changed[0].owner = {content};
    changed[1].state_lineage = {content};
    changed[2].log_lineage = {content};
    for (const MemberParts& parts : changed) EXPECT_FALSE(raft::find_fault(parts));
  }
}

TEST(Survey, TheLogOfARestoreReplacesNoOtherOne) {
  int moves = 0;
  Survey survey = survey_of({});
  survey.is_restored_elsewhere = true;
  for_all_parts([&](const MemberParts& parts) {
    if (parts.opened) return;
    survey.parts = parts;
    if (!std::holds_alternative<MoveRestoredLog>(judge(survey))) return;
    ++moves;
    ASSERT_TRUE(parts.identity.is_valid() && parts.state_lineage.is_valid());
    const bool has_files = parts.has_log || parts.has_rest_of_log || parts.owner.content != Content::kMissing;
    ASSERT_TRUE(!has_files || parts.log_lineage.value == parts.state_lineage.value);
  });
  EXPECT_GT(moves, 0);
}

TEST(Survey, OrdersComeBeforeMissingPartsAndNothingMisplacedStarts) {
  for (const Content identity : {Content::kMissing, Content::kValid}) {
    const bool is_empty = identity == Content::kMissing;
    Survey survey = survey_of({.identity = {identity, kSelf}, .has_log = !is_empty, .has_state = !is_empty});
    bool is_restoring = false;
    bool has_backup = false;
    bool is_pending = false;
    const std::array orders{&is_pending, &survey.is_moving, &survey.has_etcd_database};
    // A survey finds these only without an identity.
    const std::array of_empty{&survey.is_of_etcd,  &survey.has_only_log_of_etcd,  &survey.is_swapped,
                              &survey.is_too_deep, &survey.has_only_placeholders, &survey.has_usual_log,
                              &is_restoring};
    std::vector<bool*> flags{&survey.is_mixed, &has_backup};
    flags.insert(flags.end(), orders.begin(), orders.end());
    if (is_empty) flags.insert(flags.end(), of_empty.begin(), of_empty.end());
    for (unsigned bits = 0; bits < 1U << flags.size(); ++bits) {
      for (std::size_t i = 0; i < flags.size(); ++i) *flags[i] = (bits >> i & 1U) != 0;
      survey.unfinished_restore = is_restoring ? std::optional("/d.partial") : std::nullopt;
      survey.copied_backup = has_backup ? std::optional("/d/home/db") : std::nullopt;
      survey.pending = is_pending ? std::optional(raft::Procedure()) : std::nullopt;
      const Verdict verdict = judge(survey);
      const bool has_order = std::ranges::any_of(orders, [](const bool* flag) { return *flag; });
      ASSERT_EQ(std::holds_alternative<MayStart>(verdict), bits == 0) << bits;
      ASSERT_EQ(std::holds_alternative<raft::Procedure>(verdict), is_pending && !judge_options(survey))
          << bits;
      ASSERT_EQ(std::holds_alternative<ResumeMove>(verdict),
                has_order && !is_pending && !judge_options(survey))
          << bits;
      if (const auto* refusal = std::get_if<Refusal>(&verdict)) {
        ASSERT_FALSE(refusal->remedy.empty()) << bits;
      }
    }
  }
}

}  // namespace
}  // namespace kv::survey_test
