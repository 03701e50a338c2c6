// Finds out how far an upgrade of the cluster has come, from what its members report.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "tools/kvctl/advice.h"
#include "tools/kvctl/diagnosis/cluster_report.h"

namespace tools::kvctl {

struct UpgradeState {
  enum class Stage : std::uint8_t {
    kNone,
    kUnknown,             ///< not all members tell their version
    kInProgress,          ///< some members have the new version, or may not have it
    kUnconfirmed,         ///< all have it, but still use the commands of an older release
    kMigrationPostponed,  ///< confirmed, but a data directory still has the old layout
    kEtcdDowngrade,       ///< the members are etcd, and are being downgraded
  };

  Stage stage = Stage::kNone;
  std::string text;  ///< for people, without a period
  Advice next;       ///< without a text if there is nothing to do

  /// The stage as it is called in JSON.
  [[nodiscard]] std::string_view name() const;
};

UpgradeState upgrade_state(const ClusterReport& cluster);

/// Returns "kvd VERSION COMMIT" or "etcd VERSION", or an empty string if the member does not tell.
std::string build_of(const MemberReport& member);

/// Whether a member is known to support commands that the cluster uses only after a confirmation.
bool has_unused_commands(const ClusterReport& cluster);

bool has_postponed_migration(const MemberReport& member);

}  // namespace tools::kvctl
