#include "libkv/member/repair.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "libkv/directory/member_files.h"
#include "libkv/member/cluster_config.h"
#include "libkv/member/resync.h"
#include "libkv/member/settings/rules.h"
#include "libraft/membership/reconfiguration.h"

namespace kv::member {
namespace {

constexpr std::chrono::seconds kRepairAttemptInterval{3};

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

raft::Result<bool> order_repair_after_start(Config config, const raft::Error& error,
                                            const raft::OpenAttempt& attempt, const raft::LogSink& log,
                                            const StartProgress& progress, const std::stop_token& stop) {
  // With that option, the operator has chosen this data over that of the others.
  if (config.force_new_cluster) return raft::fail(error);
  const auto damage = raft::find_damage(MemberFiles(config.directory()), error, attempt);
  if (!damage || !add_former_peers(config) || !complete_config(config)) return raft::fail(error);
  progress.step("asking the other members whether they have sound data");
  const auto ordered = raft::order_repair(make_cluster_config(config),
                                          {.damage = *damage,
                                           .peer_urls = {},
                                           .is_starting = true,
                                           .stop = stop,
                                           .prepare = std::bind_front(prepare_repair, config.directory())},
                                          log);
  if (ordered) return true;
  raft::log_refused_repair(log, ordered.error());
  if (ordered.error().code != raft::ErrorCode::kUnavailable || stop.stop_requested())
    return raft::fail(error);
  // Those in the settings were asked in case the record is outdated, but they may never respond.
  if (was_sole_member(config.directory())) return raft::fail(error);
  // The remedy in the error is for a member that cannot repair itself, so it comes second.
  raft::Error advised = error;
  advised.what.insert(std::min(error.what.find("; "), error.what.size()),
                      "; start the others first, and do nothing else unless that fails");
  const std::string text = "waiting for other members, to repair " + advised.text();
  log_event(log, raft::LogLevel::kWarning, "waiting-for-members", {{"msg", text}});
  progress.waiting(text);
  return false;
}

void KnownDamage::set(const std::optional<raft::Error>& error, raft::DamagedPart part) {
  const std::lock_guard lock(mutex_);
  damage_ = error.transform(
      [part](const raft::Error& found) { return raft::Damage{.part = part, .error = found, .needed = {}}; });
}

std::optional<raft::DamagedPart> KnownDamage::part() const {
  const std::lock_guard lock(mutex_);
  return damage_.transform([](const raft::Damage& damage) { return damage.part; });
}

bool KnownDamage::order_repair(const raft::ClusterConfig& cluster, ReplicaServer& server) {
  std::unique_lock lock(mutex_);
  const std::optional<raft::Damage> damage = damage_;
  lock.unlock();
  if (!damage) {
    refusal_.clear();
    check_nonce_.reset();
    return false;
  }
  if (config_.environment.now() < next_attempt_) return false;
  if (!check_nonce_) check_nonce_ = config_.environment.random();
  const auto ordered = order(damage->error, damage->part, false, cluster, server);
  next_attempt_ = config_.environment.now() + kRepairAttemptInterval;
  if (ordered) return true;
  if (std::exchange(refusal_, ordered.error().text()) != ordered.error().text())
    raft::log_refused_repair(log_, ordered.error());
  return false;
}

raft::Result<void> KnownDamage::order_repair_instead_of(const raft::Error& error,
                                                        std::optional<raft::DamagedPart> part,
                                                        const raft::ClusterConfig& cluster,
                                                        ReplicaServer& server) {
  const auto ordered = order(error, part, true, cluster, server);
  if (ordered) return {};
  raft::log_refused_repair(log_, ordered.error());
  // The next start meets the damage again, and more members may respond by then. But only this one can tell
  // that the log has lost its end.
  const bool waits = ordered.error().code == raft::ErrorCode::kUnavailable &&
                     part == raft::DamagedPart::kState && server.members().size() > 1 &&
                     verify_log_(stored_());
  return waits ? raft::Result<void>() : raft::fail(error);
}

/// The others must learn of the damage before they are asked. Then the last one of several damaged members
/// finds no sound one, and keeps its data.
raft::Result<void> KnownDamage::order(const raft::Error& error, std::optional<raft::DamagedPart> suspect,
                                      bool has_failed, const raft::ClusterConfig& cluster,
                                      ReplicaServer& server) {
  auto damage = raft::find_damage(*cluster.directory, error, {.opening = suspect, .opened = std::nullopt});
  if (!damage) return raft::fail(raft::ErrorCode::kNotFound, config_.data_dir, "is not damaged");
  const ServerStatus status = server.status();
  damage->needed = stored_();  // not before the base of the log
  {
    const std::lock_guard lock(mutex_);
    if (damage_ || !suspect) damage_ = damage;
  }
  const std::vector<MemberInfo> members = server.members();
  // A member without a state depends on its log, so that is read before the state is given up.
  std::optional<raft::Error> of_log;
  const auto prepare = [&](const raft::RepairRecord& repair) -> raft::Result<void> {
    RETURN_IF_ERROR(prepare_repair(directory_, repair));
    if (repair.part == raft::DamagedPart::kLog) return {};
    auto verified = verify_log_(damage->needed);
    if (!verified && verified.error().code == raft::ErrorCode::kCorruption) of_log = verified.error();
    return verified;
  };
  std::optional<raft::NodeId> successor;
  raft::RepairRequest request{.damage = *damage,
                              .peer_urls = {},
                              .has_failed = has_failed,
                              .check_nonce = has_failed ? std::nullopt : check_nonce_,
                              .prepare = prepare,
                              .report = [&](const raft::PeerReport& report) {
                                const raft::NodeId id(report.identity.member);
                                if (report.files.sound_state && raft::may_lead(members, id)) successor = id;
                              }};
  for (const MemberInfo& member : members) {
    if (member.id != status.member)
      request.peer_urls.insert(request.peer_urls.end(), member.peer_urls.begin(), member.peer_urls.end());
  }
  auto ordered = raft::order_repair(cluster, request, log_);
  if (of_log) {
    set(of_log, raft::DamagedPart::kLog);
    return order(*of_log, raft::DamagedPart::kLog, has_failed, cluster, server);
  }
  if (successor && status.leader == status.member && !ordered)
    server.move_leader(*successor, [](const auto&) {});
  return ordered;
}

}  // namespace kv::member
