#include "tools/kvsnap/new_cluster.h"

#include <algorithm>
#include <charconv>
#include <iostream>
#include <sstream>

#include "libkv/directory/data_directory.h"
#include "libkv/machine/ids.h"
#include "tools/common/escape.h"
#include "tools/common/url.h"

namespace tools::kvsnap {
namespace {

bool restores_all(const ParsedOptions& parsed) {
  return !parsed.text("output-dir").empty();
}

Outcome<void> check_directories(const ParsedOptions& parsed) {
  if (restores_all(parsed) == !parsed.text("data-dir").empty()) {
    return refuse_usage(
        "set --data-dir to restore one member, or --output-dir to create the directories of all members");
  }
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
        << backup.revision << ' ' << parsed.number("bump-revision") << ' ' << parsed.is_on("mark-compacted")
        << ' ' << parsed.text("initial-cluster-token");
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
  std::uint64_t id = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), id, 16);
  if (error != std::errc() || end != text.data() + text.size() || id == 0)
    return refuse_usage("--cluster-id must be a hexadecimal number of up to 16 digits, and not 0");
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

std::string start_command(const NewCluster& cluster, const std::string& name, const std::string& directory) {
  const std::string urls = shell_word(comma_list(cluster.initial.at(name)));
  return "kvd --name " + shell_word(name) + " --data-dir " + shell_word(directory) + " --listen-peer-urls " +
         urls + " --initial-advertise-peer-urls " + urls;
}

}  // namespace tools::kvsnap
