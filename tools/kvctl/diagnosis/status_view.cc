#include "tools/kvctl/diagnosis/status_view.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "tools/common/output/format.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/diagnosis/findings.h"
#include "tools/kvctl/diagnosis/upgrade_state.h"

namespace tools::kvctl {
namespace {

constexpr std::size_t kProblemsShown = 4;

struct StatusAnswer {
  std::string word;  ///< in JSON
  std::string text;
  Colour colour = Colour::kNone;
};

bool is_note(const Finding& finding) {
  return finding.severity == Severity::kNote;
}

std::vector<Finding> problems_of(const ClusterStatus& status) {
  std::vector<Finding> problems = find_problems(status.earlier, status.now, status.time);
  std::erase_if(problems, is_note);
  // These are no findings, because the cluster may be healthy.
  for (const std::string& endpoint : status.now.failed_endpoints)
    problems.push_back({.severity = Severity::kWarning, .text = describe_failed_endpoint(endpoint)});
  return problems;
}

std::string members_without_metrics(const ClusterReport& cluster) {
  return cluster.names_of(
      [](const MemberReport& member) { return member.metrics.empty() && !member.member.name().empty(); });
}

StatusAnswer health_answer(const ClusterStatus& status, const std::vector<Finding>& problems) {
  const auto serving =
      std::ranges::count_if(status.now.reads, [](const auto& read) { return read.second.empty(); });
  const auto voters = std::ranges::count_if(status.now.members, [&status](const MemberReport& member) {
    return !member.member.islearner() && (!member.member.name().empty() || status.now.awaits_first_quorum());
  });
  if (serving == 0) return {"unavailable", "UNAVAILABLE: no member serves linearizable reads", Colour::kRed};
  const std::string members =
      std::to_string(serving) + " of " + std::to_string(voters) + " voting members serving";
  if (problems.empty()) {
    const std::string unchecked = members_without_metrics(status.now);
    if (unchecked.empty()) return {"healthy", "healthy: " + members, Colour::kGreen};
    return {"unknown", "partly checked: " + members + ", but no metrics from " + unchecked, Colour::kYellow};
  }
  if (problems.front().severity == Severity::kError)
    return {"unhealthy", "UNHEALTHY: " + count_text(problems, Severity::kError) + "; " + members,
            Colour::kRed};
  return {"warning", "needs attention: " + count_text(problems, Severity::kWarning) + "; " + members,
          Colour::kYellow};
}

/// Returns the leader of the latest term, even if this machine cannot reach it; null if there is none.
const MemberReport* latest_leader(const ClusterReport& cluster) {
  std::pair<std::uint64_t, std::uint64_t> term_and_leader;
  for (const MemberReport& member : cluster.members) {
    if (member.status && member.status->leader() != 0)
      term_and_leader = std::max(term_and_leader, {member.status->raftterm(), member.status->leader()});
  }
  const auto found = std::ranges::find(cluster.members, term_and_leader.second,
                                       [](const MemberReport& member) { return member.member.id(); });
  return found == cluster.members.end() ? nullptr : &*found;
}

std::string leader_answer(const ClusterStatus& status) {
  const ClusterReport& cluster = status.now;
  const MemberReport* leader = latest_leader(cluster);
  if (leader == nullptr) return "none";
  if (!leader->status) return leader->name() + ", which does not respond";
  if (const auto read = status.now.reads.find(leader->member.id());
      read != status.now.reads.end() && !read->second.empty())
    return leader->name() + ", but no quorum has confirmed it";
  return leader->name() + " (term " + std::to_string(leader->status->raftterm()) + ", revision " +
         std::to_string(cluster.revision()) + ")";
}

struct DatabaseSize {
  std::uint64_t bytes = 0;
  std::uint64_t quota = 0;  ///< 0: none, or not known

  [[nodiscard]] double percent() const {
    return quota == 0 ? 0 : 100 * static_cast<double>(bytes) / static_cast<double>(quota);
  }
};

std::uint64_t byte_count(double value) {
  return value > 0 ? static_cast<std::uint64_t>(std::min(value, 0x1p63)) : 0;
}

DatabaseSize database_size(const MemberReport& member) {
  if (!member.status) return {};
  const auto quota = member.metrics.sum("etcd_server_quota_backend_bytes");
  return {.bytes = byte_count(static_cast<double>(member.status->dbsize())),
          .quota = byte_count(quota.value_or(static_cast<double>(member.status->dbsizequota())))};
}

std::string storage_answer(const ClusterReport& cluster) {
  DatabaseSize fullest;
  std::optional<double> free;
  for (const MemberReport& member : cluster.members) {
    DatabaseSize size = database_size(member);
    if (const auto quota = cluster.quota_of(member)) size.quota = byte_count(*quota);
    if (std::pair(size.percent(), size.bytes) >= std::pair(fullest.percent(), fullest.bytes)) fullest = size;
    if (const auto own = member.metrics.sum("kvd_disk_free_bytes"))
      free = std::min(*own, free.value_or(*own));
  }
  std::string text = format_bytes(fullest.bytes);
  if (fullest.quota != 0)
    text += " of " + format_bytes(fullest.quota) + " (" + format_fixed(fullest.percent(), 0) + "%)";
  if (free) text += "; " + format_bytes(byte_count(*free)) + " free on the fullest disk";
  return text;
}

StatusAnswer backups_answer(const ClusterStatus& status) {
  const ClusterReport& cluster = status.now;
  const auto fails = [&](const MemberReport& member) {
    return !std::ranges::all_of(find_backup_problems(cluster, member, status.time), is_note);
  };
  const auto is_current = [&](const MemberReport& member) {
    return member.metrics.sum("kvd_backup_complete_timestamp_seconds").value_or(0) > 0 && !fails(member);
  };
  const std::string failing = cluster.names_of(fails);
  const std::string current = cluster.names_of(is_current);
  const std::string silent = members_without_metrics(cluster);
  if (!failing.empty())
    return {"failing", "FAILING on " + failing + (current.empty() ? "" : "; current on " + current),
            Colour::kRed};
  if (!current.empty())
    return {"current", "current on " + current + (silent.empty() ? "" : "; no report from " + silent),
            Colour::kGreen};
  if (!silent.empty()) return {"unknown", "unknown: no report from " + silent};
  return {"none", "none that the members know of; see CONTINUOUS BACKUPS in kvsnap(1)"};
}

std::string member_table(const ClusterStatus& status, std::size_t columns) {
  std::vector<std::vector<std::string>> rows;
  for (const MemberReport& member : status.now.members) {
    const std::string build = build_of(member);
    rows.push_back({member.name(), member.role(), build.empty() ? "-" : build,
                    member.status ? std::to_string(missing_entries(status.earlier, member)) : "-",
                    member.status ? format_bytes(database_size(member).bytes) : "-", member.endpoint});
  }
  return draw_fitted({"member", "role", "version", "lag", "size", "endpoint"}, rows, columns);
}

std::string problem_text(const Finding& problem) {
  return (problem.member.empty() ? "" : problem.member + ": ") + problem.text;
}

}  // namespace

std::string status_screen(const ClusterStatus& status, std::size_t columns, bool has_colours,
                          const CommandWords& cluster_options) {
  const AdvisedCluster advised{cluster_options, status.now.id};
  const std::vector<Finding> problems = problems_of(status);
  const UpgradeState upgrade = upgrade_state(status.now);
  std::string screen;
  const auto add = [&](std::string_view label, const std::string& text, Colour colour = Colour::kNone) {
    screen += painted(has_colours ? colour : Colour::kNone, wrapped(label, printable(text), columns));
  };
  const StatusAnswer health = health_answer(status, problems);
  const StatusAnswer backups = backups_answer(status);
  add("Health   ", health.text, health.colour);
  add("Leader   ", leader_answer(status));
  add("Storage  ", storage_answer(status.now));
  add("Backups  ", backups.text, backups.colour);
  add("Upgrade  ", upgrade.text);
  if (!upgrade.next.text.empty()) screen += advice_lines("         next: ", upgrade.next, advised, columns);
  screen += '\n' + member_table(status, columns);
  if (problems.empty()) return screen;
  screen += '\n';
  const std::size_t shown = std::min(problems.size(), kProblemsShown);
  for (std::size_t i = 0; i < shown; ++i)
    add(problems[i].severity == Severity::kError ? "Error    " : "Warning  ", problem_text(problems[i]),
        severity_colour(problems[i].severity));
  if (shown < problems.size())
    add("         ", "... and " + std::to_string(problems.size() - shown) + " more");
  return screen +
         advice_lines("Next     ", {"see what to do", {kvctl_command({"doctor"})}}, advised, columns);
}

bool is_well(const ClusterStatus& status) {
  const ClusterReport& now = status.now;
  const auto responds = [](const MemberReport& member) { return member.status.has_value(); };
  return health_answer(status, problems_of(status)).colour != Colour::kRed && now.alarms.empty() &&
         now.failed_endpoints.empty() && std::ranges::all_of(now.members, responds);
}

std::string status_json(const ClusterStatus& status) {
  const std::vector<Finding> problems = problems_of(status);
  const MemberReport* leader = latest_leader(status.now);
  JsonWriter json;
  json.begin_object().key("health").string(health_answer(status, problems).word);
  if (leader != nullptr) json.key("leader").string(leader->name());
  json.key("revision").number(status.now.revision()).key("backups").string(backups_answer(status).word);
  json.key("upgrade").string(upgrade_state(status.now).name()).strings("problems", problems, problem_text);
  json.key("members").begin_array();
  for (const MemberReport& member : status.now.members) {
    json.begin_object().key("name").string(member.name()).key("id").string(id_text(member.member.id()));
    json.key("role").string(member.role()).key("endpoint").string(member.endpoint);
    if (member.status) {
      const DatabaseSize size = database_size(member);
      json.key("version")
          .string(build_of(member))
          .key("lag")
          .unsigned_number(missing_entries(status.earlier, member));
      json.key("bytes").unsigned_number(size.bytes).key("quota").unsigned_number(size.quota);
    }
    json.end_object();
  }
  return json.end_array().end_object().take();
}

}  // namespace tools::kvctl
