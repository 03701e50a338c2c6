// The part of KvParticipant that asks for the repair of damaged files (libraft/repair/README.md): after a
// start that has failed, and while the member runs.
#include <algorithm>
#include <utility>
#include <vector>

#include "libkv/directory/member_files.h"
#include "libkv/member/cluster_config.h"
#include "libkv/member/participant.h"
#include "libkv/member/resync.h"
#include "libkv/member/settings/rules.h"
#include "libraft/core/effects.h"
#include "libraft/membership/reconfiguration.h"

namespace kv::member {
namespace {

raft::Result<void> prepare_repair(const DataDirectory& directory, const raft::RepairRecord& repair) {
  if (directory.files().is_elsewhere(directory.states())) {
    return raft::fail(raft::ErrorCode::kInvalidArgument, directory.states(),
                      "is a link or a mount point, so this member cannot set it aside");
  }
  if (repair.part == raft::DamagedPart::kState) return {};
  // The new member joins through these, whatever its settings name.
  return record_former_peers(directory, raft::NodeId(repair.owner.member), repair.members);
}

}  // namespace

std::optional<raft::Damage> KvParticipant::find_damage_at_start(const raft::Error& error) {
  // With that option, the operator has chosen this data over that of the others.
  if (config_.force_new_cluster) return std::nullopt;
  return raft::find_damage(MemberFiles(config_.directory()), error, repairs().attempt());
}

raft::Result<raft::Finding> KvParticipant::repair_at_start(const raft::Damage& damage,
                                                           const std::stop_token& stop) {
  const raft::Error& error = damage.error;
  if (!add_former_peers(config_) || !complete_config(config_)) return raft::fail(error);
  progress_.step("asking the other members whether they have sound data");
  const auto ordered = raft::order_repair(make_cluster_config(config_),
                                          {.damage = damage,
                                           .peer_urls = {},
                                           .is_starting = true,
                                           .stop = stop,
                                           .prepare = std::bind_front(prepare_repair, config_.directory())},
                                          log());
  if (ordered) return raft::Finding::kMustRestart;
  raft::log_refused_repair(log(), ordered.error());
  if (ordered.error().code != raft::ErrorCode::kUnavailable || stop.stop_requested())
    return raft::fail(error);
  // Those in the settings were asked in case the record is outdated, but they may never respond.
  if (was_sole_member(config_.directory())) return raft::fail(error);
  // The remedy in the error is for a member that cannot repair itself, so it comes second.
  raft::Error advised = error;
  advised.remedy = "start the others first, and do nothing else unless that fails";
  const std::string text = "waiting for other members, to repair " + advised.with_remedy(error.remedy).text();
  log_event(log(), raft::LogLevel::kWarning, "waiting-for-members", {{"msg", text}});
  progress_.waiting(text);
  return raft::Finding::kTooFewPeers;
}

/// Unless the replica has failed, only the small files can be the cause.
std::optional<raft::Damage> KvParticipant::find_damage_behind(const raft::Error& error) {
  const bool is_of_replica =
      failure() != nullptr && failure()->where != raft::LostHistory::kPlace && check_directory();
  const auto suspect = is_of_replica ? std::optional(storage_->failed_part()) : std::nullopt;
  return raft::find_damage(*cluster_config().directory, error, {.opening = suspect, .opened = std::nullopt});
}

raft::Result<void> KvParticipant::request_repair(const raft::RepairRequest& request) {
  const bool has_lost_state = request.has_failed && request.damage.part == raft::DamagedPart::kState;
  auto ordered = order_checked_repair(request);
  // The member restarts even without an order: the next start meets the damage again, and more members may
  // respond by then. But only this run can tell that the log has lost its end.
  const bool can_wait = !ordered && ordered.error().code == raft::ErrorCode::kUnavailable && has_lost_state &&
                        server_->members().size() > 1 && verify_log(machine().stored());
  if (!can_wait) return ordered;
  raft::log_refused_repair(log(), ordered.error());
  return {};
}

/// A member without a state depends on its log, so that is read before the state is given up. While there is
/// no repair, a leader hands over to a member with sound files.
raft::Result<void> KvParticipant::order_checked_repair(raft::RepairRequest request) {
  const ServerStatus status = server_->status();
  const std::vector<MemberInfo> members = server_->members();
  request.damage.needed = machine().stored();  // not before the base of the log
  std::optional<raft::Error> of_log;
  request.prepare = [&](const raft::RepairRecord& repair) -> raft::Result<void> {
    RETURN_IF_ERROR(prepare_repair(directory_, repair));
    if (repair.part == raft::DamagedPart::kLog) return {};
    auto verified = verify_log(repair.applied);
    if (!verified && verified.error().code == raft::ErrorCode::kCorruption) of_log = verified.error();
    return verified;
  };
  std::optional<raft::NodeId> successor;
  request.report = [&](const raft::PeerReport& report) {
    const raft::NodeId id(report.identity.member);
    if (report.files.sound_state && raft::may_lead(members, id)) successor = id;
  };
  auto ordered = raft::order_repair(cluster_config(), request, log());
  if (of_log) {
    request.damage = {.part = raft::DamagedPart::kLog, .error = *of_log, .needed = {}};
    set_damage(request.damage);
    if (!raft::find_damage(*cluster_config().directory, *of_log,
                           {.opening = request.damage.part, .opened = {}}))
      return ordered;
    return order_checked_repair(std::move(request));
  }
  if (successor && status.leader == status.member && !ordered)
    server_->move_leader(*successor, [](const auto&) {});
  return ordered;
}

/// The files in the Env of a program are only read when they are opened.
raft::Result<void> KvParticipant::verify_log(raft::Index applied) {
  if (!directory_.files().has_links()) return {};
  return storage_->verify_log(MemberFiles(directory_), applied);
}

}  // namespace kv::member
