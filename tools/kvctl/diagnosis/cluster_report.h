// What the members of a cluster report about themselves, for status, doctor and top.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/cli/outcome.h"
#include "tools/kvctl/advice.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/diagnosis/metric_values.h"

namespace tools::kvctl {

/// How far a member's clock is ahead of the clock of this machine, in seconds: between `min` and `max`, as
/// members report their time in whole seconds.
struct ClockOffset {
  double min = 0;
  double max = 0;
};

struct MemberReport {
  etcdserverpb::Member member;
  std::string endpoint;  ///< at which it was reached, or its first client URL
  /// Not set if the member could not be reached; `problem` then says why.
  std::optional<etcdserverpb::StatusResponse> status;
  std::string problem;
  MetricValues metrics;  ///< empty if the member does not serve them to this client
  std::optional<ClockOffset> clock;
  bool is_repairing = false;  ///< it gives no status because a repair has set its data aside
  std::string outage = {};    ///< if it gives no status because it cannot serve: the reason in its metrics
  std::string metrics_error = {};  ///< why the request for them got no response

  /// The name; the ID if the member has not started yet, so that its name is not known.
  [[nodiscard]] std::string name() const;
  /// "leader", "follower" or "learner", or why the member has none of these roles.
  [[nodiscard]] std::string role() const;
  [[nodiscard]] bool leads() const { return status && status->leader() == member.id(); }
};

/// The old versions of keys, which a compaction would discard.
struct HistorySize {
  std::uint64_t bytes = 0;
  bool is_complete = true;  ///< false: there was no time to read all of the history
  std::string prefix;       ///< the longest one with more than half of the bytes; may be empty
};

struct ClusterReport {
  std::vector<MemberReport> members;
  std::vector<etcdserverpb::AlarmMember> alarms;
  std::vector<std::string> foreign_endpoints;  ///< in --endpoints, but they belong to another cluster
  std::chrono::steady_clock::time_point time;
  std::optional<HistorySize> history = {};  ///< not set by read_cluster()
  std::uint64_t id = 0;                     ///< of the cluster

  /// In --endpoints, but they give no status, although they do not belong to a member that is down.
  std::vector<std::string> failed_endpoints;
  /// The results of linearizable reads, by member ID: an error, or empty. Not set by read_cluster().
  std::map<std::uint64_t, std::string> reads;
  /// Why the members could not be listed; see read_without_login(). Empty if they could.
  std::string obstacle;
  bool lacks_root = false;  ///< the user is not logged in with the role root; not set by read_cluster()
  /// Members of this cluster that have responded at an endpoint, but are not in its list. The list may come
  /// from a member that runs on an old copy of its data.
  std::vector<MemberReport> unlisted = {};

  /// The IDs of all members that act as leaders: those that say so, and those that unlisted members follow.
  [[nodiscard]] std::set<std::uint64_t> leaders() const;
  /// Null if no member that was reached knows a leader that was reached.
  [[nodiscard]] const MemberReport* leader() const;
  /// The latest revision of the store that a member has reported; 0 if none has.
  [[nodiscard]] std::int64_t revision() const;
  /// Whether no member has published its name yet, as after a restore. All of them are then initial members.
  [[nodiscard]] bool awaits_first_quorum() const;
  /// The size in bytes at which a member raises the alarm NOSPACE: its own quota, or a higher one of at least
  /// half of the voting members (libkv/server/space/shared_quota.h). 0 if there is no limit; nothing if it is
  /// not known.
  [[nodiscard]] std::optional<double> quota_of(const MemberReport& member) const;
  /// The names of the members that pass `filter`, separated by commas.
  [[nodiscard]] std::string names_of(const std::function<bool(const MemberReport&)>& filter) const;
  /// For advice whose commands need the role root. If the user lacks it, the prose says so in their place.
  [[nodiscard]] Advice for_root(Advice advice) const;
};

/// Whether the cluster refuses the user a request that needs the role root. Needs a quorum.
bool is_refused_as_root(Client& client);

/// Reads the page /metrics. Only `endpoint`, `metrics` and `clock` of the result are set.
MemberReport read_metrics(const Client& client, const Endpoint& endpoint);

/// Asks all members of the cluster at the same time, at the endpoints in --endpoints and at their client
/// URLs. Members that cannot be reached are part of the report. Fails if the list of members cannot be read.
Outcome<ClusterReport> read_cluster(Client& client);

/// For when read_cluster() has failed because of `obstacle`: reads the metrics, which need neither a login
/// nor a quorum. The report has a member for each endpoint, which is named after it and has no status.
ClusterReport read_without_login(const Client& client, std::string obstacle);

/// Reads the history up to `revision`, for a few seconds at most. Needs permission to read all keys.
Outcome<HistorySize> measure_history(Client& client, std::int64_t revision);

}  // namespace tools::kvctl
