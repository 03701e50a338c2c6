// kvsnap restore: creates the data directories of a new cluster from a snapshot.
#include <leveldb/env.h>
#include <unistd.h>

#include <cinttypes>
#include <cstdio>
#include <filesystem>
#include <iostream>

#include "libkv/directory/data_directory.h"
#include "libkv/directory/link_tree.h"
#include "libkv/machine/states/state_directory.h"
#include "libkv/machine/tables/member_rows.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/base/wall_clock.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/log_store.h"
#include "tools/backups/backups.h"
#include "tools/backups/input.h"
#include "tools/backups/new_directory.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/progress.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/commands.h"
#include "tools/kvsnap/new_cluster.h"

namespace tools::kvsnap {
namespace {

/// The first entry of a new cluster, which its members agree on without a log (libkv/machine/FORMAT.md).
constexpr raft::EntryId kBootstrapEntry{raft::Index(1), raft::Term(1)};

kv::SnapshotRewriter rewriter_for(const ParsedOptions& parsed, const NewCluster& cluster,
                                  std::int64_t revision) {
  kv::SnapshotRewriter rewriter{
      .first = kBootstrapEntry,
      .configuration = {.index = kBootstrapEntry.index, .members = cluster.membership},
      .members = {},
      .bump = revision_increase(parsed, cluster, revision, raft::wall_clock_now()),
      .mark_compacted = parsed.is_on("mark-compacted")};
  for (const kv::MemberInfo& info : cluster.members) rewriter.members.push_back(kv::member_row(info));
  return rewriter;
}

/// Writes the state in `options.path` from the snapshot in `input`.
Outcome<kv::SnapshotHeader> write_state(Input& input, const kv::StateSinkOptions& options) {
  const auto failure = [&](const raft::Error& error) {
    return refuse(error.where.starts_with(options.path) ? failure_of(error) : failure_in(input, error));
  };
  kv::StateSink sink(options);
  Progress progress(::isatty(STDERR_FILENO) == 1 ? &std::cerr : nullptr, "restoring", "bytes");
  std::uint64_t done = 0;
  for (;;) {
    TRY_ASSIGN(const std::string bytes, input.read(kReadBytes));
    if (bytes.empty()) break;
    if (auto written = sink.write(bytes); !written) return failure(written.error());
    done += bytes.size();
    progress.update(done, input.bytes_total());
  }
  const auto header = sink.finish();
  if (!header) return failure(header.error());
  sink.take().reset();
  return *header;
}

Outcome<void> create_member(const NewCluster& cluster, const std::string& name,
                            const std::string& directory) {
  TRY(kv::DataDirectory(directory).claim({cluster.id, cluster.member_id(name)}));
  TRY(kv::DataDirectory(directory).lock_out_etcd());
  return {};
}

/// Writes the state and the log, which are the same for all members.
Outcome<kv::SnapshotHeader> write_databases(PeekedInput& input, const ParsedOptions& parsed,
                                            const NewCluster& cluster, const kv::DataDirectory& directory) {
  if (input.header().cluster_id == cluster.id)
    return refuse_usage("--cluster-id is the ID of the old cluster; choose a new one");
  const auto env = raft::make_disk_env({});
  const std::string snap = directory.states();
  env->CreateDir(snap);  // if it fails, creating the state in it fails as well
  const kv::StateSinkOptions state{.env = env.get(),
                                   .path = kv::state_path(snap, kBootstrapEntry.index),
                                   .cluster_id = cluster.id,
                                   .file_checksum = kv::FileChecksum::kAllowed,
                                   .rewriter = rewriter_for(parsed, cluster, input.header().revision)};
  TRY_ASSIGN(kv::SnapshotHeader header, write_state(input, state));
  // The member begins segments itself, if the command version of the state allows it.
  const auto log = raft::open_log_store(
      {.env = env.get(), .path = directory.log(), .first_base = kBootstrapEntry, .may_use_segments = [] {
         return false;
       }});
  if (!log) return refuse(failure_of(log.error()));
  return header;
}

/// Creates the directories of all members in `directories`, which correspond to `cluster.restored`.
/// `log` is the directory for the log of a single member, or empty.
Outcome<kv::SnapshotHeader> create_members(PeekedInput& input, const ParsedOptions& parsed,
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
  if (parsed.text("output-dir").empty()) return {parent};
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

Outcome<std::unique_ptr<PeekedInput>> open_snapshot(const ParsedOptions& parsed, const std::string& path) {
  if (!parsed.is_on("skip-hash-check") && is_copied_etcd_database(path)) {
    return refuse(
        kExitData,
        path +
            ": has no checksum, so it is a copy of etcd's database, which lacks the last writes if etcd "
            "was killed; restore the data directory or a snapshot instead, or add --skip-hash-check");
  }
  TRY_ASSIGN(auto opened, open_input(path));
  return PeekedInput::open(std::move(opened));
}

/// The directory for --wal-dir; nothing if the log is in the data directory.
Outcome<std::optional<NewDirectory>> make_log_directory(const ParsedOptions& parsed) {
  const auto normal = [](const std::string& path) {
    std::error_code ignored;
    return (std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored) / "")
        .string();
  };
  const std::string log = parsed.text("wal-dir");
  if (log.empty() || normal(log) == normal(kv::DataDirectory(parsed.text("data-dir")).log()))
    return std::optional<NewDirectory>();
  if (normal(log).starts_with(normal(parsed.text("data-dir"))) ||
      normal(parsed.text("data-dir")).starts_with(normal(log)))
    return refuse_usage("--wal-dir and --data-dir must not contain each other");
  TRY_ASSIGN(NewDirectory directory, NewDirectory::make(log));
  return std::optional<NewDirectory>(std::move(directory));
}

/// The log comes first, because the data directory counts as complete once it is there.
Outcome<void> finish_directories(const ParsedOptions& parsed, NewDirectory& data,
                                 std::optional<NewDirectory>& log) {
  if (log) {
    TRY(log->finish());
    const kv::DataDirectory restored(data.partial());
    TRY(restored.record_log_place(parsed.text("data-dir"), parsed.text("wal-dir")));
  }
  return data.finish();
}

}  // namespace

Outcome<void> restore(const ParsedOptions& parsed) {
  const std::string& source = parsed.arguments().front();
  const std::string output = parsed.text("output-dir");
  const bool chooses = names_backups(source);
  TRY_ASSIGN(const kv::backup::Target target, read_target(parsed));
  const Failure needs_output_dir{kExitUsage,
                                 "--archive, --at, --rev and directories of backups restore several members "
                                 "only with --output-dir, so that all get the same state"};
  std::unique_ptr<PeekedInput> input;
  const auto read_header = [&]() -> Outcome<kv::SnapshotHeader> {
    if (chooses || target.is_set()) return refuse(needs_output_dir);
    TRY_ASSIGN(input, open_snapshot(parsed, source));
    return input->header();
  };
  TRY_ASSIGN(const NewCluster cluster, new_cluster(parsed, read_header));
  if ((chooses || target.is_set()) && output.empty() && cluster.initial.size() > 1)
    return refuse(needs_output_dir);
  if (!chooses && parsed.is_set("history"))
    return refuse_usage("--history needs a directory of backups, or a remote");
  if (!chooses && !input) {
    TRY_ASSIGN(input, open_snapshot(parsed, source));
  }
  TRY_ASSIGN(std::optional<NewDirectory> log, make_log_directory(parsed));
  TRY_ASSIGN(NewDirectory directory, NewDirectory::make(output.empty() ? parsed.text("data-dir") : output));
  const std::string work = directory.partial() + "/.work";
  // Declared after the directories, so that its database is closed before they are removed.
  std::unique_ptr<PeekedInput> state;
  if (chooses) {
    TRY_ASSIGN(state, open_from_backups(source, parsed, target, work));
  } else if (target.is_set()) {
    TRY_ASSIGN(state, open_target(*input, target, work));
  } else {
    state = std::move(input);
  }
  TRY_ASSIGN(const kv::SnapshotHeader header,
             create_members(*state, parsed, cluster, directories_in(directory.partial(), parsed, cluster),
                            log ? log->partial() : ""));
  state.reset();
  std::error_code ignored;
  std::filesystem::remove_all(work, ignored);
  TRY(finish_directories(parsed, directory, log));
  print_result(parsed, cluster, header);
  return {};
}

}  // namespace tools::kvsnap
