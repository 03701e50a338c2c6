#include "tools/kvctl/diagnosis/upgrade_state.h"

#include <algorithm>
#include <array>
#include <set>

#include "libraft/base/text.h"

namespace tools::kvctl {

bool has_unused_commands(const ClusterReport& cluster) {
  double used = 0;
  double supported = 0;
  for (const MemberReport& member : cluster.members) {
    used = std::max(used, member.metrics.sum("kvd_command_version").value_or(0));
    supported = std::max(supported, member.metrics.sum("kvd_command_version_supported").value_or(0));
  }
  // A new cluster begins with version 1, and raises it without a confirmation.
  return used > 1 && supported > used;
}

std::string_view UpgradeState::name() const {
  constexpr std::array kNames = {
      "none", "unknown", "in-progress", "unconfirmed", "migration-postponed", "etcd-downgrade"};
  return kNames[static_cast<std::size_t>(stage)];
}

std::string build_of(const MemberReport& member) {
  if (!member.status || member.metrics.empty()) return "";
  const auto& builds = member.metrics.series("kvd_build_info");
  if (builds.empty()) return "etcd " + member.status->version();
  const std::string commit = builds.front().label("commit");
  return "kvd " + builds.front().label("version") + (commit.empty() ? "" : " " + commit);
}

bool has_postponed_migration(const MemberReport& member) {
  return member.metrics.sum("kvd_migration_postponed").value_or(0) > 0;
}

UpgradeState upgrade_state(const ClusterReport& cluster) {
  using Stage = UpgradeState::Stage;
  std::set<std::string> builds;
  bool awaits_confirmation = false;
  for (const MemberReport& member : cluster.members) {
    if (!member.status) continue;
    const auto& downgrade = member.status->downgradeinfo();
    if (downgrade.enabled() && !downgrade.targetversion().empty())
      return {Stage::kEtcdDowngrade, "etcd is being downgraded to " + downgrade.targetversion(), {}};
    // The leader is the first to apply a confirmation.
    if (downgrade.enabled() && (member.leads() || cluster.leader() == nullptr)) awaits_confirmation = true;
    builds.insert(build_of(member));
  }
  builds.erase("");
  const std::string silent =
      cluster.names_of([](const MemberReport& member) { return build_of(member).empty(); });
  const bool is_begun = has_unused_commands(cluster);
  if (builds.size() > 1 && !awaits_confirmation) {
    return {Stage::kInProgress,
            "in progress: the members run " + raft::joined(builds, " and "),
            {"install the same version on all members, one at a time"}};
  }
  if (awaits_confirmation || (is_begun && silent.empty()))
    return {Stage::kUnconfirmed, "not confirmed: the cluster still uses the commands of an older release",
            cluster.for_root({"to enable the features of the new release, confirm the upgrade",
                              {guarded_command({"upgrade", "confirm"})}})};
  if (is_begun)
    return {Stage::kInProgress,
            "in progress: no version is known of " + silent,
            {"find out why", {kvctl_command({"doctor"})}}};
  if (const std::string names = cluster.names_of(has_postponed_migration); !names.empty()) {
    return {Stage::kMigrationPostponed,
            "confirmed, but the migration of the data directory is postponed on " + names,
            {"read the event migration-postponed in the log there, then restart one member at a time"}};
  }
  if (!silent.empty()) return {Stage::kUnknown, "none seen, but no version is known of " + silent, {}};
  return {Stage::kNone, "none pending", {}};
}

}  // namespace tools::kvctl
