#include "tools/kvctl/diagnosis/findings.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <set>
#include <utility>

#include "libraft/base/format.h"
#include "libraft/base/url.h"
#include "libraft/disk/disk_env.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/cluster/member_lookup.h"
#include "tools/kvctl/diagnosis/upgrade_state.h"

namespace tools::kvctl {
namespace {

using std::chrono::sys_seconds;

/// A difference between clocks is reported if it is certainly greater, in seconds.
constexpr double kClockDifferenceReported = 1;
/// Writes to the log are slow if more than kSlowShare of them take longer, in seconds.
constexpr double kLogWriteMax = 0.25;
constexpr double kSlowShare = 0.01;
/// A member that has measured fewer durations is not judged by them.
constexpr double kDurationsMin = 100;
/// Share of a limit from which on its use is reported.
constexpr double kNearLimit = 0.8;
/// The leader changes too often if it has changed this many times, at least every kLeaderTimeMin seconds.
constexpr double kLeaderChangesMin = 5;
constexpr double kLeaderTimeMin = 900;
/// A slow disk or link is only a note if its delay is below this share of the election timeout.
constexpr double kHarmlessDelay = 0.5;
/// Backups are behind if they lack the writes of more seconds.
constexpr double kBackupLagMax = 60;
/// The default of --election-timeout, in seconds.
constexpr double kElectionTimeout = 1;

std::string percent(double share) {
  return std::to_string(std::lround(share * 100)) + "%";
}

std::string bytes_text(double bytes) {
  return format_bytes(static_cast<std::uint64_t>(std::max(0.0, bytes)));
}

std::string seconds_text(double seconds) {
  return format_duration(std::chrono::milliseconds(std::llround(seconds * 1000)));
}

/// For Advice::machine.
std::string machine_of(const MemberReport& member) {
  return "the machine of " + (is_plain_word(member.name()) ? member.name() : id_text(member.member.id()));
}

Advice run_on(const MemberReport& member, CommandWords command, std::string text = "") {
  return {std::move(text), {local_command(std::move(command))}, machine_of(member)};
}

Advice search_log_of(const MemberReport& member, const std::string& pattern, std::string text = "") {
  return run_on(member, {"journalctl", "-u", "kvd", "-g", pattern}, std::move(text));
}

Advice start_the_others() {
  return {"start the others. If their data is lost, see MAJORITY LOST in kvd-recovery(7) instead",
          {local_command({"systemctl", "start", "kvd"})},
          "their machines"};
}

bool has_copied_log(const MemberReport& member) {
  return member.metrics.sum("kvd_log_copied").value_or(0) > 0;
}

bool has_reverted_log(const MemberReport& member) {
  return member.metrics.sum("kvd_log_reverted").value_or(0) > 0;
}

/// For a member whose files were copied. With all voters, it elects a leader that has every acknowledged
/// write. The command in its log makes it vote without them, which loses writes if the copy is an old one.
Advice advice_for_copy(const MemberReport& copy) {
  if (has_reverted_log(copy)) {
    return {
        "start the other voting members, which loses nothing. If one is lost for good, stop all members, and "
        "run kvd recover on the one with the newest log; see MAJORITY LOST in kvd-recovery(7)",
        {local_command({"systemctl", "start", "kvd"})},
        "their machines"};
  }
  Advice advice = search_log_of(
      copy, "waiting-for-members",
      "start the other voting members, which loses nothing. If one is lost or all run already, and the "
      "copied files are the newest that the member has had, run the command in its log and restart it; see "
      "OLD DATA DIRECTORY STARTED in kvd-recovery(7)");
  advice.is_alternative = true;
  return advice;
}

/// Uses the ID, because a name may be shared, or may look like an option or like the ID of another member.
AdvisedCommand change_of(const MemberReport& member, const std::string& verb) {
  return guarded_command({"member", verb}, {id_text(member.member.id())});
}

/// Returns the share of the durations that exceed `bound`, or 0 if there are too few to tell.
double share_above(const DurationCounts& durations, double bound) {
  const auto bucket = durations.buckets.lower_bound(bound);
  if (durations.count < kDurationsMin || bucket == durations.buckets.end()) return 0;
  return 1 - bucket->second / durations.count;
}

/// From 0 to 1, or more; 0 if it is not known.
double used_quota(const ClusterReport& cluster, const MemberReport& member) {
  const double quota = cluster.quota_of(member).value_or(0);
  return quota > 0 ? member.metrics.sum("etcd_mvcc_db_total_size_in_bytes").value_or(0) / quota : 0;
}

class Examination {
 public:
  Examination(const ClusterReport& earlier, const ClusterReport& now, sys_seconds time)
      : earlier_(earlier), cluster_(now), time_(static_cast<double>(time.time_since_epoch().count())) {}

  std::vector<Finding> run() {
    if (cluster_.obstacle.empty()) {
      check_cluster();
    } else {
      check_without_login();
    }
    std::ranges::stable_sort(findings_, std::ranges::greater(), &Finding::severity);
    return std::move(findings_);
  }

  std::vector<Finding> run_on_backups(const MemberReport& member) {
    check_backups(member);
    return std::move(findings_);
  }

 private:
  void add(Severity severity, const std::string& member, std::string text, Advice next) {
    findings_.push_back({severity, member, std::move(text), std::move(next)});
  }

  void check_cluster() {
    check_leaders();
    check_quorum();
    check_alarms();
    check_clocks();
    check_settings();
    check_addresses();
    for (const MemberReport& member : cluster_.members) {
      if (member.status) {
        check_member(member);
      } else {
        check_unreachable(member);
      }
    }
    for (const MemberReport& member : cluster_.members) {
      const auto read = cluster_.reads.find(member.member.id());
      if (read == cluster_.reads.end() || read->second.empty()) continue;
      add(Severity::kError, member.name(), "a linearizable read failed: " + read->second,
          run_on(member, {"journalctl", "-u", "kvd", "-n", "50"}));
    }
  }

  void check_without_login() {
    check_alarms();
    check_clocks();
    for (const MemberReport& member : cluster_.members) {
      const MetricValues& metrics = member.metrics;
      if (metrics.empty()) {
        add(Severity::kWarning, member.name(), "it does not respond, or does not serve its metrics",
            run_on(member, {"systemctl", "status", "kvd"}));
      } else if (metrics.sum("etcd_server_has_leader").value_or(1) == 0) {
        const double peers = metrics.sum("etcd_network_active_peers").value_or(0);
        add(Severity::kError, member.name(),
            "it runs, but knows no leader, so the cluster may have no quorum; other members that it is "
            "connected to: " +
                std::to_string(std::llround(peers)),
            has_copied_log(member) ? advice_for_copy(member) : start_the_others());
      }
      check_member(member);
    }
    // An error, so that nobody takes the report for a clean one.
    add(Severity::kError, "", "only the metrics of the endpoints were checked: " + cluster_.obstacle,
        {"the other checks need a user who can log in, and a login needs a quorum"});
  }

  void check_member(const MemberReport& member) {
    check_state(member);
    if (!member.metrics_error.empty()) {
      add(Severity::kWarning, member.name(),
          "its disk, certificates and backups were not checked, because its metrics cannot be read: " +
              member.metrics_error,
          {"try again with a longer --timeout, or let HTTP/1.1 reach its client URL"});
    }
    for (const MetricSeries& one : member.metrics.series("kvd_condition_seconds"))
      check_condition(member, one);
    check_space(member);
    check_certificates(member);
    check_backups(member);
    check_durations(member);
    check_limits(member);
  }

  /// Whether the leader is connected to a member that kvctl cannot reach.
  [[nodiscard]] bool leader_reaches(const MemberReport& member) const {
    const MemberReport* leader = cluster_.leader();
    if (leader == nullptr) return false;
    const auto connected = [&](const MetricSeries& series) {
      return series.label("Remote") == id_text(member.member.id());
    };
    return leader->metrics.sum("etcd_network_active_peers", connected).value_or(0) > 0;
  }

  /// In etcd, a member votes as soon as it is added. In kvd, it first has to start and catch up. If no
  /// metrics tell which of them this is, a leader shows that the quorum does not depend on the new member.
  [[nodiscard]] bool votes(const MemberReport& member) const {
    if (member.member.islearner()) return false;
    if (!member.member.name().empty() || cluster_.awaits_first_quorum()) return true;
    const auto any_has = [this](std::string_view metric) {
      return std::ranges::any_of(cluster_.members, [metric](const MemberReport& one) {
        return one.metrics.sum(metric).has_value();
      });
    };
    return !any_has("kvd_build_info") && (any_has("etcd_server_version") || cluster_.leader() == nullptr);
  }

  /// While the leader changes, the old one and the new one can both respond as leaders. So they count only if
  /// both reports have them.
  void check_leaders() {
    const std::set<std::uint64_t> leaders = cluster_.leaders();
    if (leaders.size() < 2 || leaders != earlier_.leaders()) return;
    std::string names;
    for (const std::uint64_t id : leaders) {
      const std::string name =
          cluster_.names_of([id](const MemberReport& one) { return one.member.id() == id; });
      names += (names.empty() ? "" : " and ") + (name.empty() ? id_text(id) : name);
    }
    add(Severity::kError, "",
        raft::formatted("the cluster has {} leaders, {}, so clients may get different data", leaders.size(),
                        names),
        {"one of them probably runs on an old copy of its data. Stop the one that lists fewer members; "
         "see OLD DATA DIRECTORY STARTED in kvd-recovery(7)"});
  }

  void check_quorum() {
    std::size_t voters = 0;
    std::size_t alive = 0;
    for (const MemberReport& member : cluster_.members) {
      if (!votes(member)) continue;
      ++voters;
      if (member.status || leader_reaches(member)) ++alive;
    }
    const std::size_t quorum = voters / 2 + 1;
    if (voters > 0 && alive < quorum) {
      add(Severity::kError, "",
          "the cluster has no quorum: " + std::to_string(alive) + " of " + std::to_string(voters) +
              " voting members respond, and " + std::to_string(quorum) +
              " are needed for writes and linearizable reads",
          start_the_others());
    } else if (cluster_.leader() == nullptr &&
               std::ranges::none_of(cluster_.members, [](const MemberReport& member) {
                 return member.status && member.status->leader() != 0;
               })) {
      explain_missing_leader(quorum);
    } else if (alive < voters && alive == quorum) {
      add(Severity::kError, "",
          "if one more voting member fails, the cluster has no quorum: only " + std::to_string(alive) +
              " of " + std::to_string(voters) + " respond",
          {"start or reconnect the member that does not respond. If its disk is lost, see ONE DISK LOST in "
           "kvd-recovery(7)"});
    }
    // Such a member votes already or soon will, so there is no need to add one.
    const bool awaits_voter = std::ranges::any_of(
        cluster_.members, [this](const MemberReport& one) { return !one.member.islearner() && !votes(one); });
    if (voters == 1) {
      const bool has_backups = std::ranges::any_of(cluster_.members, [](const MemberReport& one) {
        return one.metrics.sum("kvd_backup_complete_timestamp_seconds").value_or(0) > 0;
      });
      const std::string text =
          "the cluster has one voting member: it is unavailable while this member is stopped";
      const std::string advice = "membership.md explains how to add two members";
      add(Severity::kNote, "", has_backups ? text : text + ", and the data is lost with its disk",
          {has_backups ? "the guide " + advice
                       : "kvctl snapshot save FILE saves a backup. The guide " + advice});
    } else if (voters > 0 && voters % 2 == 0 && !awaits_voter) {
      add(voters == 2 ? Severity::kWarning : Severity::kNote, "",
          "with " + std::to_string(voters) +
              " voting members, the cluster tolerates no more failures than with " +
              std::to_string(voters - 1),
          {"add a member", {local_command({"kvctl", "help", "member", "add"})}});
    }
  }

  /// A quorum responds. But a member whose files were copied votes only once it has heard from all voters
  /// (libraft/core/copied_log.h), so an election is certain to come only if the others are a quorum too.
  void explain_missing_leader(std::size_t quorum) {
    const auto is_copy = [this](const MemberReport& one) { return votes(one) && has_copied_log(one); };
    const auto may_vote = [&](const MemberReport& one) { return votes(one) && one.status && !is_copy(one); };
    const auto is_reverted = [&](const MemberReport& one) { return is_copy(one) && has_reverted_log(one); };
    const auto reverted = std::ranges::find_if(cluster_.members, is_reverted);
    const bool knows_revert = reverted != cluster_.members.end();
    const auto copy = knows_revert ? reverted : std::ranges::find_if(cluster_.members, is_copy);
    if (copy == cluster_.members.end() ||
        std::cmp_greater_equal(std::ranges::count_if(cluster_.members, may_vote), quorum)) {
      return add(Severity::kError, "", "the cluster has no leader",
                 {"wait for an election", {kvctl_command({"wait", "leader", "--timeout", "60s"})}});
    }
    const std::string missing =
        cluster_.names_of([this](const MemberReport& one) { return votes(one) && !one.status; });
    add(Severity::kError, "",
        raft::formatted(
            "the cluster has no leader: the files of {} were copied{}, and such a member votes only "
            "once it has heard from all voting members{}",
            cluster_.names_of(is_copy), knows_revert ? " or reverted" : "",
            missing.empty() ? "" : "; it waits for " + missing),
        advice_for_copy(*copy));
  }

  /// A compaction destroys the history, so it is advised only if it may help.
  [[nodiscard]] Advice space_advice(const MemberReport* member, bool has_alarm) const {
    if (cluster_.lacks_root && !cluster_.history)
      return cluster_.for_root({"what fills it could not be checked. Check that, and then release space"});
    const auto status = member != nullptr ? member->status.value_or(etcdserverpb::StatusResponse())
                                          : etcdserverpb::StatusResponse();
    const std::int64_t little = status.dbsize() / 10;
    const std::optional<HistorySize>& history = cluster_.history;
    const bool has_history =
        !history || !history->is_complete || std::cmp_greater_equal(history->bytes, little);
    if (!has_history && status.dbsize() - status.dbsizeinuse() <= little) {
      return {
          "the current keys fill it. Raise --quota-backend-bytes, or delete some of them and run doctor "
          "again. To find the largest",
          {guarded_command({"du", "--depth", "2"})}};
    }
    Advice advice{"raise --quota-backend-bytes, or release the unused space"};
    if (has_history) {
      advice.text = "a compaction deletes the history for good";
      if (history && is_plain_word(history->prefix))
        advice.text += ", and most old versions are below " + quote(history->prefix);
      advice.text +=
          ". To keep it, raise --quota-backend-bytes. Otherwise see what fills it, and then compact it";
      advice.commands = {guarded_command({"du", "--all-revisions"}),
                         guarded_command({"compaction"}, {std::to_string(cluster_.revision())})};
    }
    advice.commands.push_back(guarded_command({"defrag", "--cluster"}));
    if (has_alarm) advice.commands.push_back(guarded_command({"alarm", "disarm"}));
    return cluster_.for_root(std::move(advice));
  }

  void check_alarms() {
    for (const auto& alarm : cluster_.alarms) {
      const auto member = std::ranges::find(cluster_.members, alarm.memberid(),
                                            [](const MemberReport& one) { return one.member.id(); });
      const std::string name = member == cluster_.members.end() ? id_text(alarm.memberid()) : member->name();
      if (alarm.alarm() == etcdserverpb::NOSPACE) {
        add(Severity::kError, name,
            "the alarm NOSPACE is active: the database has reached its quota, and clients cannot add data",
            space_advice(member == cluster_.members.end() ? nullptr : &*member, true));
      } else {
        add(Severity::kError, name,
            "the alarm " + etcdserverpb::AlarmType_Name(alarm.alarm()) +
                " is active: the data of the members differs, and clients cannot write",
            cluster_.for_root({"compare the members", {kvctl_command({"endpoint", "hashkv", "--cluster"})}}));
      }
    }
  }

  /// Compares the clocks with the one in the middle, so that a single wrong clock is the one that is named.
  void check_clocks() {
    std::vector<const MemberReport*> members;
    for (const MemberReport& member : cluster_.members) {
      if (member.clock) members.push_back(&member);
    }
    if (members.size() < 2) return;
    std::ranges::sort(members, {}, [](const MemberReport* member) { return member->clock->min; });
    const MemberReport& middle = *members[members.size() / 2];
    for (const MemberReport* member : members) {
      const double ahead = member->clock->min - middle.clock->max;
      const double behind = middle.clock->min - member->clock->max;
      if (std::max(ahead, behind) <= kClockDifferenceReported) continue;
      add(Severity::kWarning, member->name(),
          "its clock is at least " + seconds_text(std::floor(std::max(ahead, behind))) +
              (ahead > behind ? " ahead of" : " behind") + " that of " + middle.name(),
          run_on(*member, {"timedatectl", "timesync-status"}));
    }
  }

  /// Reports settings that should be the same on all members, but are not.
  void check_settings() {
    using Setting = std::pair<std::string_view, std::string_view>;
    for (const auto& [metric, option] : {Setting{"etcd_server_quota_backend_bytes", "--quota-backend-bytes"},
                                         Setting{"kvd_election_timeout_seconds", "--election-timeout"}}) {
      compare_members("the members have different values of " + std::string(option),
                      {"choose one value, and restart the other members one at a time",
                       {local_command({"systemctl", "restart", "kvd"})},
                       "their machines"},
                      [metric](const MemberReport& member) -> std::string {
                        const auto value = member.metrics.sum(metric);
                        if (!value) return "";
                        return metric.ends_with("bytes") ? bytes_text(*value) : seconds_text(*value);
                      });
    }
    // Without its metrics, kvd tells only the version of etcd's API.
    const bool is_kvd = std::ranges::any_of(
        cluster_.members, [](const MemberReport& member) { return build_of(member).starts_with("kvd"); });
    compare_members("the members run different versions",
                    {"install the same version on all members, one at a time. See UPGRADES in kvd(8)"},
                    [is_kvd](const MemberReport& member) {
                      const auto& builds = member.metrics.series("kvd_build_info");
                      if (!builds.empty()) return builds.front().label("version");
                      return member.status && !(is_kvd && member.metrics.empty()) ? member.status->version()
                                                                                  : "";
                    });
    const UpgradeState upgrade = upgrade_state(cluster_);
    if (upgrade.stage == UpgradeState::Stage::kUnconfirmed) {
      add(Severity::kNote, "", "the upgrade is " + upgrade.text, upgrade.next);
    } else if (upgrade.stage == UpgradeState::Stage::kMigrationPostponed) {
      add(Severity::kWarning, "", "the upgrade is " + upgrade.text, upgrade.next);
    }
  }

  /// `value_of` returns an empty string if a member does not report the value.
  void compare_members(const std::string& text, const Advice& next,
                       const std::function<std::string(const MemberReport&)>& value_of) {
    std::set<std::string> values;
    std::string list;
    for (const MemberReport& member : cluster_.members) {
      const std::string value = value_of(member);
      if (value.empty()) continue;
      values.insert(value);
      list += (list.empty() ? "" : ", ") + member.name() + " " + value;
    }
    if (values.size() > 1) add(Severity::kWarning, "", text + ": " + list, next);
  }

  void check_addresses() {
    for (const std::string& endpoint : cluster_.foreign_endpoints) {
      add(Severity::kError, "", "the endpoint " + endpoint + " belongs to another cluster",
          {"see TWO CLUSTERS in kvd-recovery(7), and list the members of that one",
           {kvctl_command({"member", "list", "--endpoints", endpoint})}});
    }
    std::string unencrypted;
    for (const MemberReport& member : cluster_.members) {
      const auto& urls = member.member.clienturls();
      const bool has_remote_peers = std::ranges::none_of(member.member.peerurls(), is_loopback);
      if (!urls.empty() && cluster_.members.size() > 1 && has_remote_peers &&
          std::ranges::all_of(urls, is_loopback)) {
        add(Severity::kWarning, member.name(),
            "it tells clients to connect to " + urls[0] + ", which works only on its own machine",
            run_on(member, {"systemctl", "restart", "kvd"},
                   "correct its --advertise-client-urls, and restart it"));
      }
      for (const std::string& url : urls) {
        if (unencrypted.empty() && url.starts_with("http://") && !is_loopback(url)) unencrypted = url;
      }
    }
    if (unencrypted.empty()) return;
    add(Severity::kNote, "", "connections of clients are not encrypted, for example to " + unencrypted,
        {"create certificates", {local_command({"kvctl", "help", "cert", "create"})}});
  }

  [[nodiscard]] bool is_not_admitted(const MemberReport& member) const {
    const auto names_it = [&](const MetricSeries& one) {
      return one.label("peer") == id_text(member.member.id());
    };
    return std::ranges::any_of(cluster_.members, [&](const MemberReport& one) {
      return one.metrics.sum("kvd_peer_not_admitted", names_it).value_or(0) > 0;
    });
  }

  [[nodiscard]] Advice advice_to_admit(const MemberReport& member) const {
    const auto& urls = member.member.peerurls();
    return cluster_.for_root(
        {"if that server is yours, admit it. It must run with an empty data directory",
         {guarded_command(
             {"member", "replace", "--peer-urls=" + raft::comma_list({urls.begin(), urls.end()})},
             {id_text(member.member.id()), member.name()})}});
  }

  void check_unreachable(const MemberReport& member) {
    const Advice on_machine = run_on(member, {"systemctl", "status", "kvd"});
    if (cluster_.awaits_first_quorum()) {
      const auto& urls = member.member.peerurls();
      Advice start = run_on(member, {"systemctl", "start", "kvd"});
      if (!urls.empty()) start.machine = "the machine of " + shell_word(urls[0]);
      add(Severity::kWarning, member.name(), "it has not joined the new cluster yet", start);
    } else if (member.member.name().empty()) {
      add(Severity::kWarning, member.name(), "it was added to the cluster, but has not started yet",
          cluster_.for_root({.text = "start it. If it is not wanted any more, remove it",
                             .commands = {change_of(member, "remove")},
                             .is_alternative = true}));
    } else if (is_not_admitted(member)) {
      add(Severity::kError, member.name(),
          "a server waits at its address, but is not admitted, because it does not have the member's key",
          advice_to_admit(member));
    } else if (member.is_repairing) {
      add(Severity::kWarning, member.name(),
          "it is replacing damaged data, and serves no requests until it has a new copy; check its disk",
          search_log_of(member, "repair-started"));
    } else if (!member.outage.empty()) {
      add(leader_reaches(member) ? Severity::kWarning : Severity::kError, member.name(),
          "it runs, but sends its clients to other members, because " + explain_outage(member.outage),
          search_log_of(member, "condition-began"));
    } else if (leader_reaches(member)) {
      add(Severity::kWarning, member.name(),
          "this machine cannot reach it, although the leader is connected to it: " + member.problem,
          on_machine);
    } else {
      add(Severity::kError, member.name(), "it does not respond: " + member.problem, on_machine);
    }
  }

  void check_state(const MemberReport& member) {
    const MetricValues& metrics = member.metrics;
    if (metrics.sum("kvd_peer_port_open").value_or(0) > 0) {
      add(Severity::kWarning, member.name(),
          "its peer port can bypass the login or the client certificates until the upgrade is confirmed",
          cluster_.for_root(
              {"once all members run this release, confirm it", {guarded_command({"upgrade", "confirm"})}}));
    }
    if (metrics.sum("kvd_state_diverged").value_or(0) > 0) {
      add(Severity::kError, member.name(),
          "its data has diverged from that of a majority, and it serves no requests until it has recovered",
          search_log_of(member, "state-diverged", "see DIVERGED MEMBERS in kvd(8)"));
    }
    if (metrics.sum("kvd_peer_lost_entries_total").value_or(0) > 0) {
      add(Severity::kError, member.name(),
          "as leader, it noticed that the disk of another member had lost acknowledged writes",
          search_log_of(member, "peer-lost-entries", "see OLD DATA DIRECTORY STARTED in kvd-recovery(7)"));
    }
    if (const std::uint64_t missing = missing_entries(earlier_, member); missing > 0) {
      add(Severity::kWarning, member.name(),
          "it does not keep up: it has not applied " + std::to_string(missing) +
              (missing == 1 ? " log entry" : " log entries") + " that had been committed a second before",
          {"compare its load with that of the others", {kvctl_command({"top"})}});
    }
    const double uptime = time_ - metrics.sum("process_start_time_seconds").value_or(0);
    const double changes = metrics.sum("etcd_server_leader_changes_seen_total").value_or(0);
    if (changes >= kLeaderChangesMin && uptime < changes * kLeaderTimeMin) {
      add(Severity::kWarning, member.name(),
          "it has seen " + std::to_string(std::llround(changes)) + " changes of the leader in " +
              seconds_text(std::floor(uptime)),
          search_log_of(member, "leader"));
    }
    if (was_repaired(member)) {
      const bool is_under_way = metrics.sum("kvd_repair_in_progress").value_or(0) > 0;
      add(is_under_way ? Severity::kWarning : Severity::kNote, member.name(),
          is_under_way ? "it is replacing damaged data; check its disk"
                       : "it has repaired damaged data within the last day; check its disk",
          search_log_of(member, "repair-started"));
    }
    if (member.member.islearner()) {
      add(Severity::kNote, member.name(), "it is a learner, and does not count for the quorum",
          cluster_.for_root({"if it is meant to vote, promote it", {change_of(member, "promote")}}));
    }
  }

  /// Within the time in which it would not be repaired again.
  [[nodiscard]] bool was_repaired(const MemberReport& member) const {
    constexpr double kDay = 86400;
    const double began = member.metrics.sum("kvd_last_repair_timestamp_seconds").value_or(0);
    return began > 0 && time_ - began < kDay;
  }

  static std::string explain_outage(const std::string& reason) {
    if (reason == "no-leader") return "it has no leader";
    if (reason == "no-quorum") return "it leads, but no majority responds";
    if (reason == "leader-unreachable") return "its link to the leader is stalled";
    if (reason == "joining") return "it is joining the cluster";
    if (reason == "disk-hung") return "the disk of its log hangs";
    if (reason == "behind") return "it is behind the leader; its disk or its link may be slow, or hang";
    return reason;
  }

  /// Joining is no fault, and a diverged state has a check of its own.
  void check_outage(const MemberReport& member, const std::string& reason, const std::string& time) {
    if (reason == "diverged") return;
    add(reason == "joining" ? Severity::kNote : Severity::kWarning, member.name(),
        "it has been sending its clients to other members for " + time + ", because " +
            explain_outage(reason),
        search_log_of(member, "condition-began"));
  }

  /// Alarms and members that do not respond have checks of their own.
  void check_condition(const MemberReport& member, const MetricSeries& condition) {
    const std::string name = condition.label("condition");
    const std::string time = seconds_text(condition.value);
    const double timeout = member.metrics.sum("kvd_election_timeout_seconds").value_or(kElectionTimeout);
    const Severity slow = condition.value < kHarmlessDelay * timeout ? Severity::kNote : Severity::kWarning;
    const std::string disk = "the disk of its " + condition.label("disk");
    if (name == "disk-slow" && condition.value >= kLogWriteMax)
      add(slow, member.name(), disk + " is slow: a write takes " + time,
          run_on(member, {"iostat", "-x", "1"}));
    if (name == "disk-hung")
      add(Severity::kError, member.name(), "a write to " + disk + " has hung for " + time,
          run_on(member, {"dmesg"}));
    if (name == "disks-full")
      add(Severity::kError, member.name(),
          "it refuses writes that add data, because too few voting members have free space and inodes",
          {"", {local_command({"df", "-h"}), local_command({"df", "-i"})}, "the machines of the members"});
    if (name == "damaged")
      add(Severity::kError, member.name(),
          std::string("the data on its disk is damaged") +
              (was_repaired(member) ? " again after a repair, so the disk has to be replaced"
                                    : ", so it may not start again") +
              "; see DAMAGED DATA in kvd-recovery(7)",
          cluster_.members.size() > 1
              ? search_log_of(member, "condition=damaged|repair-refused")
              : run_on(member, {"kvsnap", "salvage", "/var/lib/kvd", "salvaged.snap"},
                       "stop it, and salvage its data directory, which may have another path"));
    if (name == "cannot-serve") check_outage(member, condition.label("reason"), time);
    if (name == "raft-stalled")
      add(Severity::kError, member.name(), "its raft thread has not run for " + time,
          run_on(member, {"systemctl", "restart", "kvd"}));
    const auto peer = std::ranges::find(cluster_.members, condition.label("peer"),
                                        [](const MemberReport& one) { return id_text(one.member.id()); });
    if (name == "second-process" && peer != cluster_.members.end()) {
      add(Severity::kError, peer->name(),
          "a second process runs with its ID, and " + member.name() + " refuses it; stop the copy",
          search_log_of(member, "peer-rejected"));
    }
    if (peer == cluster_.members.end() || (!peer->status && !leader_reaches(*peer))) return;
    const bool outwards = condition.label("direction") == "to";
    if (name == "link-down") {
      add(Severity::kWarning, member.name(),
          (outwards ? "it has had no connection to " : "it has received nothing from ") + peer->name() +
              " for " + time,
          search_log_of(outwards ? member : *peer, "peer-unreachable"));
    } else if (name == "link-slow") {
      add(slow, member.name(),
          outwards ? "the bandwidth to " + peer->name() + " is too low: entries take " + time
                   : "a round trip to " + peer->name() + " takes " + time,
          run_on(member, {"ss", "--tcp", "--info"}));
    }
  }

  void check_space(const MemberReport& member) {
    const MetricValues& metrics = member.metrics;
    const double quota = cluster_.quota_of(member).value_or(0);
    if (const double used = used_quota(cluster_, member); used > kNearLimit) {
      add(Severity::kWarning, member.name(),
          "its database has used " + percent(used) + " of the quota of " + bytes_text(quota) +
              "; when the quota is reached, clients cannot add data",
          space_advice(&member, false));
    }
    const double inodes = metrics.sum("kvd_disk_free_inodes").value_or(raft::DiskSpace::kLowInodes);
    if (inodes < raft::DiskSpace::kLowInodes) {
      add(inodes < raft::DiskSpace::kRequiredInodes ? Severity::kError : Severity::kWarning, member.name(),
          "its disk is nearly full: " + std::to_string(std::llround(inodes)) +
              " inodes are free, and with fewer than " + std::to_string(raft::DiskSpace::kRequiredInodes) +
              " on a majority of the members, clients cannot add data",
          run_on(member, {"df", "-i"}, "delete files"));
    }
    const double free = metrics.sum("kvd_disk_free_bytes").value_or(0);
    const double required = metrics.sum("kvd_disk_required_bytes").value_or(0);
    if (free >= metrics.sum("kvd_disk_low_bytes").value_or(0)) return;
    add(free < required ? Severity::kError : Severity::kWarning, member.name(),
        "its disk is nearly full: " + bytes_text(free) + " are free, and with less than " +
            bytes_text(required) + " on a majority of the members, clients cannot add data",
        run_on(member, {"df", "-h"},
               "delete files, enlarge the disk, or delete keys and compact the history"));
  }

  void check_certificates(const MemberReport& member) {
    for (const MetricSeries& series : member.metrics.series("kvd_certificate_file_readable")) {
      if (series.value != 0) continue;
      add(Severity::kWarning, member.name(),
          "its file " + series.label("file") + " (--" + series.label("option") +
              ") is empty, invalid or unreadable; the member uses the previous content, and cannot restart",
          run_on(member, {"kvd", "config", "check", "--config-file", "/etc/kvd/kvd.conf"},
                 "find out what is wrong, as the user and with the settings of the service, and then replace "
                 "the file"));
    }
    for (const MetricSeries& series : member.metrics.series("kvd_certificate_renewal_timestamp_seconds")) {
      if (time_ < series.value) continue;
      const auto is_same = [&](const MetricSeries& other) { return other.labels == series.labels; };
      const double left =
          member.metrics.sum("kvd_certificate_expiry_timestamp_seconds", is_same).value_or(time_) - time_;
      add(left <= 0 ? Severity::kError : Severity::kWarning, member.name(),
          "its certificate file " + series.label("file") + " (--" + series.label("option") + ") " +
              (left <= 0 ? "has expired" : "expires in " + seconds_text(std::floor(left))),
          {"replace the file, which needs no restart. kvctl can create a new one",
           {local_command({"kvctl", "help", "cert", "create"})}});
    }
  }

  void check_backups(const MemberReport& member) {
    const Advice advice{
        "",
        {local_command({"kvsnap", "status"}), local_command({"systemctl", "status", "kvd-archive"})},
        machine_of(member)};
    std::string problems;
    for (const MetricSeries& series : member.metrics.series("kvd_backup_step_state")) {
      const std::string state = series.label("state");
      if (state != "ok" && state != "pending")
        problems += (problems.empty() ? "" : ", ") + series.label("step") + " " + state;
    }
    std::ranges::replace(problems, '-', ' ');
    if (!problems.empty())
      add(Severity::kWarning, member.name(), "its backups need attention: " + problems, advice);
    const double lag_max = member.metrics.sum("kvd_backup_max_loss_seconds").value_or(kBackupLagMax);
    for (const MetricSeries& series : member.metrics.series("kvd_backup_complete_timestamp_seconds")) {
      if (time_ - series.value <= lag_max) continue;
      const bool is_remote = series.label("place") == "remote";
      add(Severity::kWarning, member.name(),
          std::string(is_remote ? "the remote copy of its backups " : "its archive ") +
              (series.value == 0 ? "is not known to be restorable"
                                 : "lacks the last " + seconds_text(std::floor(time_ - series.value))),
          advice);
    }
  }

  void check_durations(const MemberReport& member) {
    const MetricValues& metrics = member.metrics;
    const double slow = share_above(metrics.durations("etcd_disk_wal_fsync_duration_seconds"), kLogWriteMax);
    if (slow > kSlowShare) {
      add(Severity::kWarning, member.name(),
          "its disk is slow: since it started, " + percent(slow) +
              " of the writes to its log took more than " + seconds_text(kLogWriteMax),
          run_on(member, {"iostat", "-x", "1"}, "use a faster disk, at least for --wal-dir"));
    }
    const double far_above = metrics.sum("kvd_election_timeout_seconds").value_or(kElectionTimeout) / 10;
    const double far = share_above(metrics.durations("etcd_network_peer_round_trip_time_seconds"), far_above);
    if (far > kSlowShare * 10) {
      add(Severity::kWarning, member.name(),
          "the network is slow for its --election-timeout: since it started, " + percent(far) +
              " of the messages to other members took more than a tenth of it",
          {"raise --heartbeat-interval and --election-timeout on all members. See kvd(8)"});
    }
  }

  void check_limits(const MemberReport& member) {
    struct Limit {
      std::string_view used;
      std::string_view limit;
      std::string_view what;
      std::string_view next;
    };
    for (const Limit& limit :
         {Limit{"process_open_fds", "process_max_fds", "file descriptors", "raise LimitNOFILE in the unit"},
          Limit{"kvd_client_connections", "kvd_client_connections_max", "connections of clients",
                "raise --max-client-connections, and LimitNOFILE in the unit"}}) {
      const double used = member.metrics.sum(limit.used).value_or(0);
      const double most = member.metrics.sum(limit.limit).value_or(0);
      if (most <= 0 || used <= kNearLimit * most) continue;
      add(Severity::kWarning, member.name(),
          "it uses " + percent(used / most) + " of its " + std::to_string(std::llround(most)) + " " +
              std::string(limit.what),
          run_on(member, {"systemctl", "edit", "kvd"}, std::string(limit.next)));
    }
  }

  const ClusterReport& earlier_;
  const ClusterReport& cluster_;
  const double time_;  // in seconds since 1970
  std::vector<Finding> findings_;
};

}  // namespace

std::uint64_t missing_entries(const ClusterReport& earlier, const MemberReport& member) {
  std::uint64_t committed = 0;
  for (const MemberReport& one : earlier.members) {
    if (one.status) committed = std::max<std::uint64_t>(committed, one.status->raftindex());
  }
  const std::uint64_t applied = member.status ? member.status->raftappliedindex() : committed;
  return committed > applied ? committed - applied : 0;
}

std::vector<Finding> find_problems(const ClusterReport& earlier, const ClusterReport& now, sys_seconds time) {
  return Examination(earlier, now, time).run();
}

std::vector<Finding> find_backup_problems(const ClusterReport& cluster, const MemberReport& member,
                                          sys_seconds time) {
  return Examination(cluster, cluster, time).run_on_backups(member);
}

std::optional<Finding> note_missing_backups(const ClusterReport& cluster) {
  const auto is_known_to_have_none = [](const MemberReport& member) {
    return member.metrics.sum("kvd_build_info") &&
           !member.metrics.sum("kvd_backup_complete_timestamp_seconds");
  };
  const auto voters =
      std::ranges::count_if(cluster.members, [](const MemberReport& one) { return !one.member.islearner(); });
  // A single voter gets its note from check_quorum().
  if (voters < 2 || !std::ranges::all_of(cluster.members, is_known_to_have_none)) return std::nullopt;
  return Finding{.severity = Severity::kNote,
                 .member = "",
                 .text = "no member makes continuous backups",
                 .next = {"kvsnap setup turns them on; a machine that was replaced needs it again. See the "
                          "guide backups.md"}};
}

std::string describe_failed_endpoint(const std::string& endpoint) {
  return "the endpoint " + endpoint +
         " gives no status; check --endpoints, which may still list a former member";
}

std::string severity_name(Severity severity) {
  constexpr std::array kNames = {"note", "warning", "error"};  // in the order of Severity
  return kNames[static_cast<std::size_t>(severity)];
}

Colour severity_colour(Severity severity) {
  constexpr std::array kColours = {Colour::kNone, Colour::kYellow, Colour::kRed};  // in the order of Severity
  return kColours[static_cast<std::size_t>(severity)];
}

std::string count_text(const std::vector<Finding>& findings, Severity severity) {
  const auto count = std::ranges::count(findings, severity, &Finding::severity);
  return std::to_string(count) + " " + severity_name(severity) + (count == 1 ? "" : "s");
}

bool is_short_of_quota(const ClusterReport& cluster) {
  return std::ranges::count(cluster.alarms, etcdserverpb::NOSPACE, &etcdserverpb::AlarmMember::alarm) > 0 ||
         std::ranges::any_of(cluster.members, [&cluster](const MemberReport& member) {
           return used_quota(cluster, member) > kNearLimit;
         });
}

}  // namespace tools::kvctl
