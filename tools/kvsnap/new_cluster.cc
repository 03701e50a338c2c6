#include "tools/kvsnap/new_cluster.h"

#include <algorithm>
#include <iostream>
#include <sstream>

#include "libkv/directory/data_directory.h"
#include "libkv/machine/tables/ids.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/text.h"

namespace tools::kvsnap {
namespace {

/// The increase of the revision if the clock cannot be used.
constexpr std::int64_t kFixedIncrease = 1'000'000'000;
/// Otherwise a restore continues with the number of microseconds since 2026-01-01. No cluster writes a
/// million times a second, so this is beyond the revisions of all earlier restores. It is below 2^53 for
/// centuries.
constexpr std::int64_t kRevisionEpochMilliseconds = 1'767'225'600'000;

std::int64_t fixed_increase(const ParsedOptions& parsed) {
  return parsed.is_set("bump-revision") ? parsed.number("bump-revision") : kFixedIncrease;
}

bool restores_all(const ParsedOptions& parsed) {
  return !parsed.text("output-dir").empty();
}

Outcome<void> check_directories(const ParsedOptions& parsed) {
  if (restores_all(parsed) == !parsed.text("data-dir").empty()) {
    return refuse_usage(
        "set --data-dir to restore one member, or --output-dir to create the directories of all members");
  }
  if (restores_all(parsed) && parsed.is_set("wal-dir"))
    return refuse_usage(
        "--wal-dir cannot be used with --output-dir; move the directory wal of each member instead");
  if (restores_all(parsed) && parsed.is_set("name"))
    return refuse_usage("--name cannot be used with --output-dir, which restores all members");
  return {};
}

/// The names of the members become names of directories.
bool is_directory_name(const std::string& name) {
  return !name.empty() && name != "." && name != ".." && name.find('/') == std::string::npos;
}

Outcome<InitialCluster> read_members(const ParsedOptions& parsed) {
  const auto advertised = parse_urls(parsed.text("initial-advertise-peer-urls"));
  if (!advertised) return refuse_usage("--initial-advertise-peer-urls: " + advertised.error().text());
  const std::string name = parsed.text("name");
  if (parsed.text("initial-cluster").empty()) return InitialCluster{{name, texts(*advertised)}};
  auto members = parse_initial_cluster(parsed.text("initial-cluster"));
  if (!members) return refuse_usage("--initial-cluster " + members.error().what);
  if (restores_all(parsed)) {
    for (const auto& [each, urls] : *members) {
      if (!is_directory_name(each))
        return refuse_usage("--initial-cluster: '" + each + "' cannot be the name of a directory");
    }
    return std::move(*members);
  }
  const auto own = members->find(name);
  if (own == members->end()) {
    return refuse_usage("--initial-cluster must contain this member's name, '" + name + "'");
  }
  if (parsed.is_set("initial-advertise-peer-urls") && sorted(own->second) != sorted(texts(*advertised))) {
    return refuse_usage("--initial-cluster and --initial-advertise-peer-urls differ for '" + name + "'");
  }
  return std::move(*members);
}

/// Members that are restored one by one cannot draw an ID. They compute it from all that determines their
/// state, so those that were given different backups or options do not accept each other.
std::uint64_t derive_cluster_id(const ParsedOptions& parsed, const InitialCluster& members,
                                const kv::SnapshotHeader& backup) {
  std::vector<std::string> peers;
  for (const auto& [name, urls] : members) peers.push_back(comma_list(sorted(urls)) + " ");
  std::ostringstream state;
  state << backup.cluster_id << ' ' << backup.last.index.value() << ' ' << backup.last.term.value() << ' '
        << backup.revision << ' ' << fixed_increase(parsed) << ' ' << parsed.is_on("mark-compacted") << ' '
        << parsed.text("initial-cluster-token");
  std::cerr
      << "kvsnap: warning: without --cluster-id, the ID of the cluster follows from the backup and the "
         "options. If this backup was restored like this before, members of that cluster could join the "
         "new one: delete their data, or use a new --initial-cluster-token on all machines\n";
  return kv::member_id(peers, state.str());
}

Outcome<std::uint64_t> read_cluster_id(const ParsedOptions& parsed, const InitialCluster& members,
                                       const ReadHeader& read_header) {
  const std::string text = parsed.text("cluster-id");
  if (text.empty()) {
    if (members.size() == 1 || restores_all(parsed)) return kv::draw_id();
    TRY_ASSIGN(const kv::SnapshotHeader backup, read_header());
    return derive_cluster_id(parsed, members, backup);
  }
  const std::uint64_t id = parse_number<std::uint64_t>(text, 16).value_or(0);
  if (id == 0) return refuse_usage("--cluster-id must be a hexadecimal number of up to 16 digits, and not 0");
  return id;
}

}  // namespace

std::uint64_t NewCluster::member_id(const std::string& name) const {
  // The IDs differ from those of the old cluster, although the URLs may be the same.
  return kv::member_id(initial.at(name), id_text(id));
}

Outcome<NewCluster> new_cluster(const ParsedOptions& parsed, const ReadHeader& read_header) {
  TRY(check_directories(parsed));
  NewCluster cluster;
  TRY_ASSIGN(cluster.initial, read_members(parsed));
  TRY_ASSIGN(cluster.id, read_cluster_id(parsed, cluster.initial, read_header));
  for (const auto& [name, urls] : cluster.initial) {
    const raft::NodeId id(cluster.member_id(name));
    if (cluster.membership.has(id)) return refuse_usage("--initial-cluster: two members have the same URLs");
    // A member announces its name through the log once it has started.
    cluster.members.push_back({.id = id, .name = "", .peer_urls = urls});
    cluster.membership.voters.push_back(id);
    if (restores_all(parsed) || name == parsed.text("name")) cluster.restored.push_back(name);
  }
  std::ranges::sort(cluster.membership.voters);
  std::ranges::sort(cluster.members, {}, &kv::MemberInfo::id);
  return cluster;
}

std::int64_t revision_increase(const ParsedOptions& parsed, const NewCluster& cluster, std::int64_t revision,
                               std::uint64_t now) {
  if (parsed.is_set("bump-revision")) return fixed_increase(parsed);
  const std::int64_t by_clock = (static_cast<std::int64_t>(now) - kRevisionEpochMilliseconds) * 1000;
  const bool is_clock_ahead = by_clock > std::max(revision, 2 * kFixedIncrease);
  const bool is_alone = cluster.restored.size() == cluster.members.size();
  if (is_clock_ahead && is_alone) return by_clock - revision;
  std::cerr
      << "kvsnap: warning: the revision is increased by " << kFixedIncrease << ", because "
      << (is_alone ? "the clock of this machine is behind it" : "the members are restored one by one")
      << ". If this cluster was restored before, its revisions are used again, and watchers can miss changes";
  if (is_clock_ahead)
    std::cerr << ": use --output-dir, or on all machines --bump-revision " << by_clock - revision;
  std::cerr << '\n';
  return kFixedIncrease;
}

std::string start_command(const NewCluster& cluster, const std::string& name, const std::string& directory) {
  const std::string urls = shell_word(comma_list(cluster.initial.at(name)));
  return "kvd --name " + shell_word(name) + " --data-dir " + shell_word(directory) + " --listen-peer-urls " +
         urls + " --initial-advertise-peer-urls " + urls;
}

}  // namespace tools::kvsnap
