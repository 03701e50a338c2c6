// Finds what is wrong in a cluster, or soon will be, from what its members report.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/common/output/colour.h"
#include "tools/kvctl/advice.h"
#include "tools/kvctl/diagnosis/cluster_report.h"

namespace tools::kvctl {

enum class Severity : std::uint8_t {
  kNote,     ///< nothing is wrong, but it is good to know
  kWarning,  ///< will cause problems, or reduces the safety of the cluster
  kError,    ///< clients are affected, or one more failure would affect them
};

/// A member that has not applied a committed entry after this time does not keep up.
inline constexpr std::chrono::seconds kTimeToCatchUp{1};

struct Finding {
  Severity severity = Severity::kNote;
  std::string member;  ///< its name; empty: the whole cluster
  std::string text;    ///< a sentence without a period
  Advice next;

  bool operator==(const Finding&) const = default;
};

/// Returns the findings, the most severe first. `earlier` is a report that was read at least a second before
/// `now`, and shows which members do not keep up; without one, pass `now` twice. What a member does not
/// report is not checked: etcd reports less than kvd. `time` is the current time.
std::vector<Finding> find_problems(const ClusterReport& earlier, const ClusterReport& now,
                                   std::chrono::sys_seconds time);

/// Returns those of the findings that are about the backups of `member`.
std::vector<Finding> find_backup_problems(const ClusterReport& cluster, const MemberReport& member,
                                          std::chrono::sys_seconds time);

/// Only the member beside a backup service knows of it, so backups end unnoticed if that machine is replaced.
/// This is no problem for find_problems(), because a cluster may have other backups, or need none.
std::optional<Finding> note_missing_backups(const ClusterReport& cluster);

/// For one of ClusterReport::failed_endpoints.
std::string describe_failed_endpoint(const std::string& endpoint);

std::string severity_name(Severity severity);
Colour severity_colour(Severity severity);
/// Returns, for example, "2 warnings".
std::string count_text(const std::vector<Finding>& findings, Severity severity);

/// Returns how many entries a member has not applied although they had been committed in the report
/// `earlier`.
std::uint64_t missing_entries(const ClusterReport& earlier, const MemberReport& member);

/// Whether a database is so full that the advice depends on ClusterReport::history.
bool is_short_of_quota(const ClusterReport& cluster);

}  // namespace tools::kvctl
