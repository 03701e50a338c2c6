#include "libraft/repair/plan.h"

#include <algorithm>
#include <string>
#include <utility>

#include "libraft/core/quorum.h"
#include "libraft/membership/reconfiguration.h"

namespace raft {
namespace {

std::unexpected<Error> no_repair(ErrorCode code, std::string why) {
  return fail(code, "this member does not repair itself", std::move(why));
}

std::unexpected<Error> lack_of_peers(const char* why) {
  return fail(ErrorCode::kUnavailable, "this member does not repair itself yet",
              std::string(why) + "; before any other remedy, start the others");
}

/// A repair of the state may find that the log is damaged too, and one of the log may be interrupted before
/// it has changed anything. Neither is a new failure.
bool continues_last(const RepairFacts& facts) {
  return facts.last.is_under_way && facts.damage.part == DamagedPart::kLog &&
         std::ranges::count(facts.owners, facts.last.owner) > 0;
}

/// The clock may have been set back.
bool is_recent(const RepairFacts& facts) {
  const std::uint64_t apart = std::max(facts.now, facts.last.time) - std::min(facts.now, facts.last.time);
  return facts.last.number > 0 && std::cmp_less(apart, std::chrono::seconds(kRepairInterval).count());
}

/// Returns the report of the sound state that is furthest, as it knows the members best.
const PeerReport* best_report(const RepairFacts& facts, const Identity& owner) {
  const PeerReport* best = nullptr;
  for (const PeerReport& report : facts.reports) {
    const bool is_peer = report.identity.cluster == owner.cluster && report.identity != owner;
    if (!is_peer || !report.files.sound_state) continue;
    if (best == nullptr || report.files.sound_state > best->files.sound_state) best = &report;
  }
  return best;
}

Result<RepairRecord> plan_for(const RepairFacts& facts, const Identity& owner, const PeerReport& source) {
  const bool keeps_log = facts.damage.part == DamagedPart::kState;
  if (keeps_log && source.files.sound_state < facts.damage.needed)
    return no_repair(ErrorCode::kUnavailable, "the members with sound data are too far behind");
  const auto has_sound_log = [&](NodeId id) {
    if (id.value() == owner.member) return keeps_log;
    return std::ranges::any_of(facts.reports, [&](const PeerReport& report) {
      return report.identity == Identity{.cluster = owner.cluster, .member = id.value()} &&
             report.files.has_sound_log;
    });
  };
  if (!quorum_of(source.configuration, [&](NodeId id) { return keeps_log || id.value() != owner.member; }))
    return no_repair(ErrorCode::kMismatch, "the other members are too few for a majority");
  if (!quorum_of(source.configuration, has_sound_log))
    return lack_of_peers("too few members with sound data respond for a majority");
  RepairRecord record{.number = facts.last.number + 1,
                      .time = facts.now,
                      .is_under_way = true,
                      .part = facts.damage.part,
                      .applied = facts.damage.needed,
                      .owner = owner,
                      .members = {}};
  for (const MemberInfo& member : source.members) {
    if (member.id.value() != owner.member)
      record.members.push_back({.id = member.id, .peer_urls = member.peer_urls});
  }
  return record;
}

}  // namespace

std::optional<DamagedPart> find_damaged_part(const MemberParts& parts, const Error& error,
                                             std::optional<DamagedPart> suspect) {
  const bool is_unreadable = error.code == ErrorCode::kCorruption || error.code == ErrorCode::kNotFound;
  if (const auto fault = find_fault(parts)) {
    if (!(is_unreadable || error.code == ErrorCode::kMismatch) || !is_damage(*fault, parts))
      return std::nullopt;
    const bool is_state_behind =
        fault == PartFault::kGap && parts.opened->applied.index < parts.opened->base.index;
    return is_state_behind ? DamagedPart::kState : DamagedPart::kLog;
  }
  return is_unreadable ? suspect : std::nullopt;
}

Result<RepairRecord> plan_repair(const RepairFacts& facts) {
  if (is_recent(facts) && !continues_last(facts)) {
    return no_repair(
        ErrorCode::kLimit,
        "its disk has damaged data again within a day of the last repair, and has to be replaced");
  }
  if (facts.damage.part == DamagedPart::kLog &&
      !(facts.may_replace && std::ranges::all_of(facts.reports, &PeerReport::may_replace)))
    return no_repair(ErrorCode::kInvalidArgument,
                     "the replacement of lost members is disabled here or on another member");
  bool has_source = false;
  for (const Identity& owner : facts.owners) {
    const PeerReport* const source = best_report(facts, owner);
    if (source == nullptr) continue;
    has_source = true;
    const MemberInfo* const self = find_member(source->members, NodeId(owner.member));
    if (self != nullptr && facts.is_own(*self)) return plan_for(facts, owner, *source);
  }
  if (!has_source) return lack_of_peers("no other member with sound data responds");
  return no_repair(ErrorCode::kMismatch, "the cluster has no member with its ID at its address");
}

}  // namespace raft
