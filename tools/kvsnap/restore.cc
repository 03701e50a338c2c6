// kvsnap restore: creates the data directories of a new cluster from a snapshot.
#include <leveldb/env.h>

#include <algorithm>
#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <iostream>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "libkv/directory/data_directory.h"
#include "libkv/directory/link_tree.h"
#include "libkv/machine/member_info.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/machine/tables/ids.h"
#include "libkv/machine/tables/member_table.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/wall_clock.h"
#include "libraft/core/membership.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/log_store.h"
#include "tools/backups/backups.h"
#include "tools/backups/input.h"
#include "tools/backups/new_directory.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

struct NewCluster {
  std::uint64_t id = 0;
  InitialCluster initial;               ///< the names and the peer URLs of all members
  std::vector<kv::MemberInfo> members;  ///< in ascending order of IDs
  raft::Membership membership;          ///< all of them are voters
  std::vector<std::string> restored;    ///< the names of the members whose directories are to be created

  [[nodiscard]] std::uint64_t member_id(const std::string& name) const {
    // The IDs differ from those of the old cluster, although the URLs may be the same.
    return kv::member_id(initial.at(name), id_text(id));
  }
};

using kv::backup::kFixedIncrease;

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
  if (members->empty()) return refuse_usage("--initial-cluster: contains no member");
  std::set<std::vector<std::string>> seen;
  for (const auto& [each, urls] : *members) {
    if (restores_all(parsed) && !is_directory_name(each))
      return refuse_usage("--initial-cluster: '" + each + "' cannot be the name of a directory");
    if (!seen.insert(sorted(urls)).second)
      return refuse_usage("--initial-cluster: two members have the same URLs");
  }
  if (restores_all(parsed)) return std::move(*members);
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

/// Returns the ID in --cluster-id, or else a random one.
Outcome<std::uint64_t> read_cluster_id(const ParsedOptions& parsed) {
  const std::string text = parsed.text("cluster-id");
  if (text.empty()) return kv::draw_id();
  const std::uint64_t id = parse_number<std::uint64_t>(text, 16).value_or(0);
  if (id == 0) return refuse_usage("--cluster-id must be a hexadecimal number of up to 16 digits, and not 0");
  return id;
}

NewCluster new_cluster(const ParsedOptions& parsed, const InitialCluster& members, std::uint64_t cluster_id) {
  NewCluster cluster{.id = cluster_id, .initial = members};
  for (const auto& [name, urls] : members) {
    const raft::NodeId id(cluster.member_id(name));
    // A member announces its name through the log once it has started.
    cluster.members.push_back({.id = id, .name = "", .peer_urls = urls});
    cluster.membership.voters.push_back(id);
    if (restores_all(parsed) || name == parsed.text("name")) cluster.restored.push_back(name);
  }
  std::ranges::sort(cluster.membership.voters);
  std::ranges::sort(cluster.members, {}, &kv::MemberInfo::id);
  return cluster;
}

/// Returns by how much a restore increases `revision`. `now` is in milliseconds since 1970. Warns if a later
/// restore could hand out the same revisions.
std::int64_t revision_increase(const ParsedOptions& parsed, const NewCluster& cluster, std::int64_t revision,
                               std::uint64_t now) {
  if (parsed.is_set("bump-revision")) return fixed_increase(parsed);
  const auto by_clock = kv::backup::increase_by_clock(revision, now);
  const bool is_alone = cluster.restored.size() == cluster.members.size();
  if (by_clock && is_alone) return *by_clock;
  std::cerr
      << "kvsnap: warning: the revision is increased by " << kFixedIncrease << ", because "
      << (is_alone ? "the clock of this machine is behind it" : "the members are restored one by one")
      << ". If this cluster was restored before, its revisions are used again, and watchers can miss changes";
  if (by_clock) std::cerr << ": use --output-dir, or on all machines --bump-revision " << *by_clock;
  std::cerr << '\n';
  return kFixedIncrease;
}

/// Returns the command that starts a member with the restored directory.
std::string start_command(const NewCluster& cluster, const std::string& name, const std::string& directory) {
  const std::string urls = shell_word(comma_list(cluster.initial.at(name)));
  return "kvd --name " + shell_word(name) + " --data-dir " + shell_word(directory) + " --listen-peer-urls " +
         urls + " --initial-advertise-peer-urls " + urls;
}

kv::SnapshotRewriter rewriter_for(const ParsedOptions& parsed, const NewCluster& cluster,
                                  std::int64_t revision) {
  kv::SnapshotRewriter rewriter{
      .first = kv::kBootstrapEntry,
      .configuration = {.index = kv::kBootstrapEntry.index, .members = cluster.membership},
      .members = {},
      .bump = revision_increase(parsed, cluster, revision, raft::wall_clock_now()),
      .mark_compacted = parsed.is_on("mark-compacted")};
  for (const kv::MemberInfo& info : cluster.members) rewriter.members.push_back(kv::member_row(info));
  return rewriter;
}

Outcome<void> create_member(const NewCluster& cluster, const std::string& name,
                            const std::string& directory) {
  TRY(kv::DataDirectory(directory).claim({cluster.id, cluster.member_id(name)}));
  TRY(kv::DataDirectory(directory).lock_out_etcd());
  return {};
}

/// Writes the state and the log, which are the same for all members.
Outcome<kv::SnapshotHeader> write_databases(Input& input, const ParsedOptions& parsed,
                                            const NewCluster& cluster, const kv::DataDirectory& directory) {
  TRY_ASSIGN(const kv::SnapshotHeader old, input.header());
  if (old.cluster_id == cluster.id)
    return refuse_usage("--cluster-id is the ID of the old cluster; choose a new one");
  const auto env = raft::make_disk_env({});
  const std::string snap = directory.states();
  env->CreateDir(snap);  // if it fails, creating the state in it fails as well
  const kv::StateSinkOptions state{.env = env.get(),
                                   .path = kv::state_path(snap, kv::kBootstrapEntry.index),
                                   .cluster_id = cluster.id,
                                   .file_checksum = kv::FileChecksum::kAllowed,
                                   .rewriter = rewriter_for(parsed, cluster, old.revision)};
  TRY_ASSIGN(kv::SnapshotHeader header, write_state(input, "restoring", state));
  // The member begins segments itself, if the command version of the state allows it.
  const auto no_segments = [] { return false; };
  TRY(raft::open_log_store({.env = env.get(),
                            .path = directory.log(),
                            .first_base = kv::kBootstrapEntry,
                            .may_use_segments = no_segments}));
  return header;
}

/// Creates the directories of all members in `directories`, which correspond to `cluster.restored`.
/// `log` is the directory for the log of a single member, or empty.
Outcome<kv::SnapshotHeader> create_members(Input& input, const ParsedOptions& parsed,
                                           const NewCluster& cluster,
                                           const std::vector<std::string>& directories,
                                           const std::string& log) {
  const kv::DataDirectory first(directories.front(), log);
  TRY(create_member(cluster, cluster.restored.front(), first.root()));
  TRY_ASSIGN(kv::SnapshotHeader header, write_databases(input, parsed, cluster, first));
  for (std::size_t i = 1; i < directories.size(); ++i) {
    TRY(create_member(cluster, cluster.restored[i], directories[i]));
    const kv::DataDirectory other(directories[i]);
    TRY(kv::link_tree(first.states(), other.states()));
    TRY(kv::link_tree(first.log(), other.log()));
  }
  for (std::size_t i = 0; i < directories.size(); ++i) {
    const kv::Identity owner{cluster.id, cluster.member_id(cluster.restored[i])};
    TRY(kv::DataDirectory(directories[i], log).record_log(owner));
  }
  return header;
}

/// Returns the directory of each member that is restored.
std::vector<std::string> directories_in(const std::string& parent, const ParsedOptions& parsed,
                                        const NewCluster& cluster) {
  if (!restores_all(parsed)) return {parent};
  std::vector<std::string> directories;
  for (const std::string& name : cluster.restored) directories.push_back(parent + "/" + name);
  return directories;
}

void print_result(const ParsedOptions& parsed, const NewCluster& cluster, const kv::SnapshotHeader& header) {
  const std::string output = parsed.text("output-dir");
  const auto directories = directories_in(output.empty() ? parsed.text("data-dir") : output, parsed, cluster);
  for (std::size_t i = 0; i < directories.size(); ++i) {
    std::printf("%s: member %s of cluster %s, revision %" PRId64 "%s\n", directories[i].c_str(),
                id_text(cluster.member_id(cluster.restored[i])).c_str(), id_text(cluster.id).c_str(),
                header.revision,
                header.compacted == header.revision ? ", older revisions marked as compacted" : "");
  }
  if (output.empty()) return;
  std::printf(
      "\nMove each directory to the machine of its member, and start kvd there with its usual settings, "
      "or with these:\n");
  for (std::size_t i = 0; i < directories.size(); ++i)
    std::printf("  %s\n", start_command(cluster, cluster.restored[i], directories[i]).c_str());
}

Outcome<std::unique_ptr<Input>> open_snapshot(const ParsedOptions& parsed, const std::string& path) {
  if (!parsed.is_on("skip-hash-check") && is_copied_etcd_database(path)) {
    return refuse(
        kExitData,
        path +
            ": has no checksum, so it is a copy of etcd's database, which lacks the last writes if etcd "
            "was killed; restore the data directory or a snapshot instead, or add --skip-hash-check");
  }
  return open_input(path);
}

/// Creates the directory for --wal-dir, unless the log is in the data directory.
Outcome<void> create_log_directory(const ParsedOptions& parsed, NewDirectory& directory) {
  const auto normal = [](const std::string& path) {
    std::error_code ignored;
    return (std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored) / "")
        .string();
  };
  const std::string log = parsed.text("wal-dir");
  if (log.empty() || normal(log) == normal(kv::DataDirectory(parsed.text("data-dir")).log())) return {};
  if (normal(log).starts_with(normal(parsed.text("data-dir"))) ||
      normal(parsed.text("data-dir")).starts_with(normal(log)))
    return refuse_usage("--wal-dir and --data-dir must not contain each other");
  return directory.create(log);
}

}  // namespace

Outcome<void> restore(const ParsedOptions& parsed) {
  const std::string& source = parsed.arguments().front();
  const std::string output = parsed.text("output-dir");
  const bool chooses = names_backups(source);
  TRY_ASSIGN(const kv::backup::Target target, read_target(parsed));
  TRY(check_directories(parsed));
  TRY_ASSIGN(const InitialCluster members, read_members(parsed));
  TRY_ASSIGN(std::uint64_t id, read_cluster_id(parsed));
  const bool is_one_of_several = members.size() > 1 && output.empty();
  if (is_one_of_several && (chooses || target.is_set())) {
    return refuse_usage(
        "--archive, --at, --rev and directories of backups restore several members "
        "only with --output-dir, so that all get the same state");
  }
  std::unique_ptr<Input> input;
  if (!chooses) {
    if (parsed.is_set("history")) return refuse_usage("--history needs a directory of backups, or a remote");
    TRY_ASSIGN(input, open_snapshot(parsed, source));
    TRY_ASSIGN(const kv::SnapshotHeader old, input->header());
    if (is_one_of_several && parsed.text("cluster-id").empty()) id = derive_cluster_id(parsed, members, old);
  }
  const NewCluster cluster = new_cluster(parsed, members, id);
  NewDirectory log;
  TRY(create_log_directory(parsed, log));
  NewDirectory directory;
  TRY(directory.create(output.empty() ? parsed.text("data-dir") : output));
  const std::string work = directory.partial() + "/.work";
  // Declared after the directories, so that its database is closed before they are removed.
  std::unique_ptr<Input> state;
  if (chooses) {
    TRY_ASSIGN(state, open_from_backups(source, parsed, target, work));
  } else if (target.is_set()) {
    TRY_ASSIGN(state, open_target(*input, target, work));
  } else {
    state = std::move(input);
  }
  TRY_ASSIGN(const kv::SnapshotHeader header,
             create_members(*state, parsed, cluster, directories_in(directory.partial(), parsed, cluster),
                            log.partial()));
  state.reset();
  std::error_code ignored;
  std::filesystem::remove_all(work, ignored);
  // The log comes first, because the data directory counts as complete once it is there.
  if (!log.partial().empty()) {
    TRY(log.finish());
    const kv::DataDirectory restored(directory.partial());
    TRY(restored.record_log_place(parsed.text("data-dir"), parsed.text("wal-dir")));
  }
  TRY(directory.finish());
  print_result(parsed, cluster, header);
  return {};
}

}  // namespace tools::kvsnap
