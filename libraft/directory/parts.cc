#include "libraft/directory/parts.h"

#include <algorithm>
#include <iterator>

namespace raft {
namespace {

/// A missing or damaged lineage proves nothing: older releases write none, and drop it when they repair a
/// log. The exception is a log in a new place, because a moved log would have kept its lineage.
Kinship kinship_of(const MemberParts& parts) {
  const bool log_can_tell = parts.log_lineage.is_valid() ||
                            (parts.log_lineage.content == Content::kMissing && parts.log_was_elsewhere);
  if (!parts.state_lineage.is_valid() || !log_can_tell) return {};
  return kinship(parts.state_lineage.value, parts.log_lineage.value);
}

bool is_in_log(const OpenedParts& opened) {
  return opened.applied.index >= opened.base.index && opened.applied.index <= opened.last;
}

/// Requires is_in_log().
Term term_in_log(const OpenedParts& opened) {
  const auto later = std::ranges::upper_bound(opened.runs, opened.applied.index, {}, &TermRun::first);
  return later == opened.runs.begin() ? opened.base.term : std::prev(later)->term;
}

}  // namespace

bool has_other_owner(const MemberParts& parts) {
  if (!parts.identity.is_valid() || !parts.owner.is_valid()) return false;
  const Identity& owner = parts.owner.value;
  return owner.member != parts.identity.value.member ||
         (owner.cluster != parts.identity.value.cluster && !parts.is_recovered);
}

std::optional<PartFault> find_foreign_log(const MemberParts& parts) {
  const Kinship kin = kinship_of(parts);
  const bool has_entries = parts.has_log || parts.has_rest_of_log;
  if (kin.kind != Kinship::Kind::kSame) {
    if (has_other_owner(parts)) return PartFault::kOtherLog;
    if (has_entries && !parts.owner.is_valid() && parts.log_was_elsewhere && !parts.is_first_start)
      return PartFault::kUnknownLog;
  }
  if (has_entries && kin.kind == Kinship::Kind::kOther) return PartFault::kOtherHistory;
  if (!parts.opened) return std::nullopt;
  const OpenedParts& opened = *parts.opened;
  if (opened.applied.index > kin.shared_until ||
      (is_in_log(opened) && term_in_log(opened) != opened.applied.term))
    return PartFault::kOtherHistory;
  return std::nullopt;
}

std::optional<PartFault> find_fault(const MemberParts& parts) {
  if (parts.identity.content == Content::kMissing)
    return parts.has_log || parts.has_state ? std::optional(PartFault::kNoIdentity) : std::nullopt;
  if (!parts.identity.is_valid()) return PartFault::kBadIdentity;
  for (const Content content :
       {parts.owner.content, parts.state_lineage.content, parts.log_lineage.content}) {
    if (content == Content::kOfLaterRelease) return PartFault::kLaterFormat;
  }
  // These checks come before those for damage, so that nobody is told to repair the log of another member.
  if (has_other_owner(parts)) return PartFault::kOtherLog;
  if (const auto foreign = find_foreign_log(parts)) return foreign;
  if (parts.owner.content == Content::kDamaged && kinship_of(parts).kind != Kinship::Kind::kSame)
    return PartFault::kDamagedOwner;
  if (!parts.has_log && (!parts.is_first_start || parts.has_state)) return PartFault::kLogLost;
  if (parts.opened && !is_in_log(*parts.opened)) return PartFault::kGap;
  return std::nullopt;
}

bool is_damage(PartFault fault, const MemberParts& parts) {
  const bool are_own = kinship_of(parts).kind == Kinship::Kind::kSame;
  switch (fault) {
    case PartFault::kNoIdentity:
    case PartFault::kBadIdentity:
    case PartFault::kOtherLog:
      return are_own && parts.identity.content != Content::kOfLaterRelease;
    case PartFault::kLogLost:
      return are_own || parts.has_rest_of_log;
    case PartFault::kGap:
      return are_own;
    case PartFault::kLaterFormat:
    case PartFault::kUnknownLog:
    case PartFault::kDamagedOwner:
    case PartFault::kOtherHistory:
      break;
  }
  return false;
}

std::string describe_gap(const OpenedParts& opened) {
  return "contains the entries " + std::to_string(opened.base.index.value() + 1) + " to " +
         std::to_string(opened.last.value()) + ", but the state includes entry " +
         std::to_string(opened.applied.index.value()) +
         "; they do not belong together, or the disk has lost the end of the log";
}

}  // namespace raft
