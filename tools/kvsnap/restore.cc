// kvsnap restore: creates the data directories of a new cluster from a snapshot.
#include <leveldb/env.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <iostream>
#include <set>
#include <string>
#include <vector>

#include "libkv/directory/data_directory.h"
#include "libkv/directory/link_tree.h"
#include "libkv/directory/member_files.h"
#include "libkv/directory/unfinished_restore.h"
#include "libkv/machine/command_version.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/machine/tables/ids.h"
#include "libkv/machine/tables/member_table.h"
#include "libkv/member/restored_start.h"
#include "libkv/mvcc/rows/recover.h"
#include "libkv/mvcc/storage/database.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/checksum.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/wall_clock.h"
#include "libraft/core/membership.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/log_store.h"
#include "tools/backups/backups.h"
#include "tools/backups/input.h"
#include "tools/backups/new_directory.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/cluster/id.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

struct NewCluster {
  std::uint64_t id = 0;               ///< provisional, unless it is that of --cluster-id
  InitialCluster initial;             ///< the names and the peer URLs of all members
  std::vector<std::string> restored;  ///< the names of the members whose directories are to be created
  /// The same for all members of this restore. Their IDs follow from it, and so differ from those of the old
  /// cluster, although the URLs may be the same.
  std::string token;

  [[nodiscard]] std::uint64_t member_id(const std::string& name) const {
    return kv::member_id(initial.at(name), token);
  }
  /// In ascending order, and without names: a member announces its own through the log once it has started.
  [[nodiscard]] std::vector<kv::MemberInfo> members() const {
    std::vector<kv::MemberInfo> all;
    for (const auto& [name, urls] : initial)
      all.push_back({.id = raft::NodeId(member_id(name)), .peer_urls = urls});
    std::ranges::sort(all, {}, &kv::MemberInfo::id);
    return all;
  }
};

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

/// Members that are restored one by one have only the backup and the options in common.
std::string common_token(const ParsedOptions& parsed, const kv::SnapshotHeader& backup) {
  return id_text(backup.cluster_id) + " " + std::to_string(backup.last.index.value()) + " " +
         std::to_string(backup.last.term.value()) + " " + std::to_string(backup.revision) + " " +
         parsed.text("initial-cluster-token");
}

/// Returns the ID in --cluster-id, or else a random one.
Outcome<std::uint64_t> read_cluster_id(const ParsedOptions& parsed) {
  const std::string text = parsed.text("cluster-id");
  if (text.empty()) return kv::draw_id();
  const std::uint64_t id = text.starts_with('-') ? 0 : parse_id(text).value_or(0);
  if (id == 0) return refuse_usage("--cluster-id must be a hexadecimal number of up to 16 digits, and not 0");
  return id;
}

/// Returns the command that starts a member with the restored directory.
std::string start_command(const NewCluster& cluster, const std::string& name, const std::string& directory) {
  const std::string urls = shell_word(comma_list(cluster.initial.at(name)));
  return "kvd --name " + shell_word(name) + " --data-dir " + shell_word(directory) + " --listen-peer-urls " +
         urls + " --initial-advertise-peer-urls " + urls;
}

std::int64_t provisional_increase(const ParsedOptions& parsed, std::int64_t revision) {
  if (parsed.is_set("bump-revision")) return parsed.number("bump-revision");
  // With a chosen ID, the members would accept each other even without a draw, so they need the same
  // revision.
  if (!parsed.text("cluster-id").empty()) return kv::backup::kFixedIncrease;
  return kv::member::increase_for_restore(revision, raft::wall_clock_now());
}

kv::SnapshotRewriter rewriter_for(const ParsedOptions& parsed, const NewCluster& cluster,
                                  std::int64_t revision) {
  kv::SnapshotRewriter rewriter{
      .first = kv::kBootstrapEntry,
      .configuration = {.index = kv::kBootstrapEntry.index},
      .members = {},
      .bump = provisional_increase(parsed, revision),
      .mark_compacted = parsed.is_on("mark-compacted"),
      // The members of a new cluster check each other's keys from their first start.
      .command_version = kv::command_version_row(kv::kSupportedVersion).second};
  for (const kv::MemberInfo& member : cluster.members()) {
    rewriter.configuration.members.voters.push_back(member.id);
    rewriter.members.push_back(kv::member_row(member));
  }
  return rewriter;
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
                                   .rewriter = rewriter_for(parsed, cluster, old.revision),
                                   .builds_tables = true};
  TRY_ASSIGN(kv::SnapshotHeader header, write_state(input, "restoring", state));
  TRY(raft::open_log_store({.env = env.get(), .path = directory.log(), .first_base = kv::kBootstrapEntry}));
  return header;
}

/// Returns what the first start needs to know, except for the owner. The source has the hash chain of the
/// records, which differs between backups of one state if a server has decompressed the values for one.
Outcome<kv::member::RestoreRecord> describe_restore(const ParsedOptions& parsed, const NewCluster& cluster,
                                                    const kv::SnapshotHeader& backup,
                                                    const kv::DataDirectory& directory) {
  const auto env = raft::make_disk_env({});
  TRY_ASSIGN(const auto state,
             kv::Database::open(env.get(), kv::state_path(directory.states(), kv::kBootstrapEntry.index),
                                kv::Database::Access::kRead));
  TRY_ASSIGN(const kv::EndMark mark, kv::last_mark(*state->snapshot()));
  kv::member::RestoreRecord record{.members = cluster.members(),
                                   .revision = mark.revision,
                                   .keeps_cluster = !parsed.text("cluster-id").empty(),
                                   .keeps_revision = parsed.is_set("bump-revision")};
  std::string source =
      common_token(parsed, backup) + " " + std::to_string(mark.chain) + " " + std::to_string(mark.live_keys);
  for (const kv::MemberInfo& member : record.members) source += " " + id_text(member.id.value());
  if (record.keeps_revision)
    source += " revision " + std::to_string(mark.revision) + " " + std::to_string(mark.compacted);
  record.source = raft::checksum(source);
  return record;
}

/// `parent` is the directory of --data-dir or --output-dir.
std::string directory_of(const std::string& name, const std::string& parent, const ParsedOptions& parsed) {
  return restores_all(parsed) ? parent + "/" + name : parent;
}

/// Creates the directories of the members in `cluster.restored`. `log` is the directory for the log of a
/// single member, or empty.
Outcome<kv::SnapshotHeader> create_members(Input& input, const ParsedOptions& parsed,
                                           const NewCluster& cluster, const std::string& parent,
                                           const std::string& log) {
  const kv::DataDirectory first(directory_of(cluster.restored.front(), parent, parsed), log);
  TRY_ASSIGN(const kv::SnapshotHeader backup, input.header());
  kv::SnapshotHeader header;
  for (const std::string& name : cluster.restored) {
    const kv::DataDirectory directory(directory_of(name, parent, parsed), log);
    TRY(kv::MemberFiles(directory).begin_restore({cluster.id, cluster.member_id(name)}));
    if (name == cluster.restored.front()) {
      TRY_ASSIGN(header, write_databases(input, parsed, cluster, first));
    } else {
      TRY(kv::link_tree(first.files(), first.states(), directory.states()));
      TRY(kv::link_tree(first.files(), first.log(), directory.log()));
    }
  }
  TRY_ASSIGN(kv::member::RestoreRecord record, describe_restore(parsed, cluster, backup, first));
  for (const std::string& name : cluster.restored) {
    record.owner = {cluster.id, cluster.member_id(name)};
    const kv::MemberFiles member(kv::DataDirectory(directory_of(name, parent, parsed), log));
    TRY(member.write(raft::kFoundingFile, encode_restore_record(record)));
    TRY(member.end_restore(record.owner, kv::draw_id(), kv::kBootstrapEntry.index));
  }
  return header;
}

void print_result(std::ostream& out, const ParsedOptions& parsed, const NewCluster& cluster,
                  const std::string& parent, const kv::SnapshotHeader& header) {
  for (const std::string& name : cluster.restored) {
    out << directory_of(name, parent, parsed) << ": member " << id_text(cluster.member_id(name))
        << (parsed.text("cluster-id").empty() ? " of a new cluster" : " of cluster " + id_text(cluster.id))
        << ", revision " << header.revision << (parsed.is_set("bump-revision") ? "" : " or higher")
        << (header.compacted == header.revision ? ", older revisions marked as compacted\n" : "\n");
  }
  if (!restores_all(parsed)) return;
  out << "\nMove each directory to the machine of its member, and start kvd there with its usual settings, "
         "or with these:\n";
  for (const std::string& name : cluster.restored)
    out << "  " << start_command(cluster, name, directory_of(name, parent, parsed)) << '\n';
}

Outcome<std::unique_ptr<Input>> open_snapshot(const ParsedOptions& parsed, const std::string& path) {
  if (!parsed.is_on("skip-hash-check") && is_copied_etcd_database(path)) {
    return refuse(
        kExitData,
        path +
            ": has no checksum, so it is a copy of etcd's database, which lacks the last writes if etcd "
            "was killed; restore the data directory or a snapshot instead, or add --skip-hash-check");
  }
  if (parsed.is_on("skip-hash-check") && parsed.text("source-wal-dir").empty() && is_from_etcd(path))
    return open_etcd(path, WrongChecksum::kWarn);
  return open_input(path, parsed, "source-wal-dir");
}

/// etcd's procedures restore a copy of member/snap/db with --skip-hash-check, which accepts the loss of the
/// last writes. The option does not cover a data directory, where a missing log may be a disk that is not
/// mounted.
bool is_accepted_without_log(const ParsedOptions& parsed, const std::string& path) {
  const kv::DataDirectory copy = find_directory(path, parsed.text("source-wal-dir"));
  return parsed.is_on("skip-hash-check") && copy.is_flat() && !copy.has_separate_log() && !copy.has_log();
}

/// Where --wal-dir is: at the usual place, beside the folder `member`, or outside the data directory.
enum class LogPlace : std::uint8_t { kUsual, kBeside, kOutside };

Outcome<LogPlace> read_log_place(const ParsedOptions& parsed) {
  const auto normal = [](const std::string& path) {
    std::error_code ignored;
    return (std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored) / "")
        .string();
  };
  const std::string log = parsed.text("wal-dir");
  if (log.empty() || normal(log) == normal(parsed.text("data-dir") + "/member/wal")) return LogPlace::kUsual;
  if (normal(log) == normal(parsed.text("data-dir") + "/wal")) return LogPlace::kBeside;
  if (normal(log).starts_with(normal(parsed.text("data-dir"))) ||
      normal(parsed.text("data-dir")).starts_with(normal(log)))
    return refuse_usage("--wal-dir and --data-dir must not contain each other");
  return LogPlace::kOutside;
}

/// Turns a new data directory into the contents of its folder `member`.
Outcome<void> unwrap_member_folder(const std::string& directory) {
  std::error_code ignored;
  if (std::filesystem::exists(directory + "/member/wal", ignored))
    TRY(raft::rename_durably(directory + "/member/wal", directory + "/wal"));
  TRY(raft::rename_durably(directory + "/member/snap", directory + "/snap"));
  for (const char* rest : {"/member", "/identity"}) std::filesystem::remove(directory + rest, ignored);
  return {};
}

}  // namespace

Outcome<void> restore_with(const ParsedOptions& parsed, const std::optional<Trial>& trial,
                           std::ostream& report) {
  const std::string& source = parsed.arguments().front();
  const std::string parent = parsed.text(restores_all(parsed) ? "output-dir" : "data-dir");
  if (source.empty()) return refuse_usage("SNAPSHOT is empty");
  TRY(check_not_empty(parsed, {"initial-cluster", "cluster-id"}));
  const bool chooses = names_backups(source);
  TRY_ASSIGN(const kv::backup::Target target, read_target(parsed));
  TRY(check_directories(parsed));
  NewCluster cluster;
  TRY_ASSIGN(cluster.initial, read_members(parsed));
  TRY_ASSIGN(cluster.id, read_cluster_id(parsed));
  cluster.token = id_text(cluster.id);
  for (const auto& [name, urls] : cluster.initial) {
    if (restores_all(parsed) || name == parsed.text("name")) cluster.restored.push_back(name);
  }
  const bool is_one_of_several = cluster.restored.size() < cluster.initial.size();
  if (is_one_of_several && (chooses || target.is_set())) {
    return refuse_usage(
        "--archive, --at, --rev and directories of backups restore several members "
        "only with --output-dir, so that all get the same state");
  }
  if (!chooses && !parsed.text("history").empty())
    return refuse_usage("--history needs a directory of backups, or a remote");
  if (chooses && parsed.exists("source-wal-dir") && !parsed.text("source-wal-dir").empty())
    return refuse_usage("--source-wal-dir needs the data directory of a member");
  TRY_ASSIGN(const LogPlace log_place, read_log_place(parsed));
  const bool is_log_beside = log_place == LogPlace::kBeside;
  // A folder `member` that exists may be a mount point or a link, and the only place with room for the data.
  const kv::DataDirectory place(parent);
  const bool is_beside_member = place.home() == place.root();
  if (is_beside_member && place.is_in_use()) {
    return refuse(kExitCantCreate,
                  parent +
                      ": already exists and is not empty: kvd 0.2 and older keep the data "
                      "beside member/, not in it; move all its contents away, or choose a new directory");
  }
  std::error_code unknown;
  const bool is_repeated = !place.identity() && kv::find_unfinished_restore(place.files(), parent);
  const bool fills_member = !restores_all(parsed) && (is_repeated || !is_beside_member) &&
                            !std::filesystem::exists(parent + kv::kPartialInside, unknown) &&
                            std::filesystem::exists(std::filesystem::symlink_status(place.member(), unknown));
  NewDirectory log;
  NewDirectory directory;
  // Both are tried, so that each removes what an interrupted restore has left.
  const bool has_own_log = log_place == LogPlace::kOutside || (is_log_beside && fills_member);
  const Outcome<void> has_log =
      has_own_log ? log.create_for_log(parsed.text("wal-dir"), is_repeated) : Outcome<void>();
  TRY(directory.create(fills_member ? place.member() : parent));
  TRY(has_log);
  const std::string work = directory.partial() + "/.work";
  // Opening can take long, and kvd must not start meanwhile.
  std::unique_ptr<Input> input;
  if (!chooses) {
    TRY_ASSIGN(input, open_snapshot(parsed, source));
    if (!target.time && !target.revision && !is_accepted_without_log(parsed, source))
      TRY(input->check_whole(Use::kCopy));
    TRY_ASSIGN(const kv::SnapshotHeader old, input->header());
    if (is_one_of_several && parsed.text("cluster-id").empty()) cluster.token = common_token(parsed, old);
  }
  const std::string new_log = is_log_beside && !fills_member ? directory.partial() + "/wal" : log.partial();
  // Declared after the directories, so that its database is closed before they are removed.
  std::unique_ptr<Input> state;
  if (chooses) {
    TRY_ASSIGN(state, open_from_backups(source, parsed, target, work, trial));
  } else if (target.is_set()) {
    TRY_ASSIGN(state, open_target(*input, target, work));
  } else {
    state = std::move(input);
  }
  TRY_ASSIGN(const kv::SnapshotHeader header,
             create_members(*state, parsed, cluster, directory.partial(), new_log));
  const std::uint64_t time = state->state_time();
  state.reset();
  std::error_code ignored;
  std::filesystem::remove_all(work, ignored);
  if (!new_log.empty()) {
    const kv::DataDirectory restored(directory.partial());
    TRY(restored.record_log_place(parsed.text("data-dir"), parsed.text("wal-dir")));
  }
  if (fills_member) TRY(unwrap_member_folder(directory.partial()));
  TRY(directory.finish(log));
  if (trial) return {};
  std::cerr << source + (time == 0 ? ": does not record from when its state is\n"
                                   : ": restored the state of " +
                                         format_time_and_age(kv::backup::Time(time)) + "\n");
  print_result(report, parsed, cluster, parent, header);
  return {};
}

}  // namespace tools::kvsnap
