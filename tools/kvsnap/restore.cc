// kvsnap restore: creates the data directories of a new cluster from a snapshot.
#include <leveldb/env.h>
#include <unistd.h>

#include <cinttypes>
#include <cstdio>
#include <filesystem>
#include <iostream>

#include "libkv/directory/data_directory.h"
#include "libkv/directory/link_tree.h"
#include "libkv/machine/member_rows.h"
#include "libkv/machine/state_directory.h"
#include "libkv/snapshot/snapshot_rewriter.h"
#include "libkv/snapshot/state_sink.h"
#include "libraft/disk/disk_env.h"
#include "libraft/log/log_store.h"
#include "tools/common/error_exit.h"
#include "tools/common/escape.h"
#include "tools/common/progress.h"
#include "tools/kvsnap/commands.h"
#include "tools/kvsnap/new_cluster.h"
#include "tools/kvsnap/new_directory.h"
#include "tools/kvsnap/open_input.h"
#include "tools/kvsnap/target_state.h"

namespace tools::kvsnap {
namespace {

/// The first entry of a new cluster, which its members agree on without a log (libkv/machine/FORMAT.md).
constexpr raft::EntryId kBootstrapEntry{raft::Index(1), raft::Term(1)};

kv::SnapshotRewriterOptions rewriter_options(const ParsedOptions& parsed, const NewCluster& cluster) {
  kv::SnapshotRewriterOptions options{
      .cluster_id = cluster.id,
      .first = kBootstrapEntry,
      .configuration = {.index = kBootstrapEntry.index, .members = cluster.membership},
      .members = {},
      .bump = parsed.number("bump-revision"),
      .mark_compacted = parsed.is_on("mark-compacted")};
  for (const kv::MemberInfo& info : cluster.members) options.members.push_back(kv::member_row(info));
  return options;
}

/// An input whose header can be looked at before it is read, even if it is a pipe.
class PeekedInput final : public Input {
 public:
  explicit PeekedInput(std::unique_ptr<Input> input) : input_(std::move(input)) {}

  Outcome<kv::SnapshotHeader> header() {
    kv::StreamReader reader({}, kv::FileChecksum::kAllowed);
    while (!reader.header()) {
      TRY_ASSIGN(const std::string bytes, input_->read(kReadBytes));
      if (bytes.empty()) return refuse(failure_in(*this, reader.finish().error()));
      if (auto pushed = reader.push(bytes); !pushed) return refuse(failure_in(*this, pushed.error()));
      peeked_ += bytes;
    }
    return *reader.header();
  }
  Outcome<std::string> read(std::size_t bytes_max) override {
    if (peeked_.empty()) return input_->read(bytes_max);
    std::string bytes = peeked_.substr(0, bytes_max);
    peeked_.erase(0, bytes_max);
    return bytes;
  }
  std::uint64_t bytes_total() const override { return input_->bytes_total(); }
  const std::string& name() const override { return input_->name(); }

 private:
  std::unique_ptr<Input> input_;
  std::string peeked_;
};

/// Reads the old snapshot, changes it with `rewriter`, and writes it to `sink`.
Outcome<kv::SnapshotHeader> convert(Input& input, std::uint64_t cluster, kv::SnapshotRewriter& rewriter,
                                    kv::StateSink& sink) {
  Progress progress(::isatty(STDERR_FILENO) == 1 ? &std::cerr : nullptr, "restoring", "bytes");
  std::uint64_t done = 0;
  for (;;) {
    TRY_ASSIGN(const std::string bytes, input.read(kReadBytes));
    if (bytes.empty()) break;
    if (auto pushed = rewriter.push(bytes); !pushed) return refuse(failure_in(input, pushed.error()));
    if (rewriter.header() && rewriter.header()->cluster_id == cluster)
      return refuse_usage("--cluster-id is the ID of the old cluster; choose a new one");
    if (auto written = sink.write(rewriter.take()); !written) return refuse(failure_of(written.error()));
    done += bytes.size();
    progress.update(done, input.bytes_total());
  }
  if (auto whole = rewriter.finish(); !whole) return refuse(failure_in(input, whole.error()));
  if (auto written = sink.write(rewriter.take()); !written) return refuse(failure_of(written.error()));
  auto header = sink.finish();
  if (!header) return refuse(failure_of(header.error()));
  return std::move(*header);
}

Outcome<void> create_member(const NewCluster& cluster, const std::string& name,
                            const std::string& directory) {
  if (auto claimed = kv::DataDirectory(directory).claim({cluster.id, cluster.member_id(name)}); !claimed)
    return refuse(failure_of(claimed.error()));
  if (auto locked = kv::DataDirectory(directory).lock_out_etcd(); !locked)
    return refuse(failure_of(locked.error()));
  return {};
}

/// Writes the state and the log, which are the same for all members.
Outcome<kv::SnapshotHeader> write_databases(Input& input, const ParsedOptions& parsed,
                                            const NewCluster& cluster, const kv::DataDirectory& directory) {
  const auto env = raft::make_disk_env({});
  const std::string snap = directory.states();
  env->CreateDir(snap);  // if it fails, creating the state in it fails as well
  kv::StateSink sink(
      {.env = env.get(), .path = kv::state_path(snap, kBootstrapEntry.index), .cluster_id = cluster.id});
  kv::SnapshotRewriter rewriter(rewriter_options(parsed, cluster));
  TRY_ASSIGN(kv::SnapshotHeader header, convert(input, cluster.id, rewriter, sink));
  sink.take().reset();
  const auto log =
      raft::open_log_store({.env = env.get(), .path = directory.log(), .first_base = kBootstrapEntry});
  if (!log) return refuse(failure_of(log.error()));
  return header;
}

/// Creates the directories of all members in `directories`, which correspond to `cluster.restored`.
Outcome<kv::SnapshotHeader> create_members(Input& input, const ParsedOptions& parsed,
                                           const NewCluster& cluster,
                                           const std::vector<std::string>& directories) {
  const kv::DataDirectory first(directories.front());
  TRY(create_member(cluster, cluster.restored.front(), first.root()));
  TRY_ASSIGN(kv::SnapshotHeader header, write_databases(input, parsed, cluster, first));
  for (std::size_t i = 1; i < directories.size(); ++i) {
    TRY(create_member(cluster, cluster.restored[i], directories[i]));
    const kv::DataDirectory other(directories[i]);
    auto linked = kv::link_tree(first.states(), other.states());
    if (linked) linked = kv::link_tree(first.log(), other.log());
    if (!linked) return refuse(failure_of(linked.error()));
  }
  for (std::size_t i = 0; i < directories.size(); ++i) {
    const kv::Identity owner{cluster.id, cluster.member_id(cluster.restored[i])};
    if (auto recorded = kv::DataDirectory(directories[i]).record_log(owner); !recorded)
      return refuse(failure_of(recorded.error()));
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

}  // namespace

Outcome<void> restore(const ParsedOptions& parsed) {
  std::unique_ptr<Input> input;
  const auto read_header = [&]() -> Outcome<kv::SnapshotHeader> {
    TRY_ASSIGN(auto opened, open_input(parsed.arguments().front()));
    auto peeked = std::make_unique<PeekedInput>(std::move(opened));
    auto header = peeked->header();
    input = std::move(peeked);
    return header;
  };
  TRY_ASSIGN(const NewCluster cluster, new_cluster(parsed, read_header));
  TRY_ASSIGN(const Target target, Target::make(parsed));
  const std::string output = parsed.text("output-dir");
  if (target.is_set() && output.empty() && cluster.initial.size() > 1) {
    return refuse_usage(
        "--archive, --at and --rev restore several members only with --output-dir, so that all get the same "
        "state");
  }
  if (!input) {
    TRY_ASSIGN(input, open_input(parsed.arguments().front()));
  }
  TRY_ASSIGN(NewDirectory directory, NewDirectory::make(output.empty() ? parsed.text("data-dir") : output));
  const std::string work = directory.partial() + "/.state";
  if (target.is_set()) {
    TRY_ASSIGN(input, open_target(*input, target, work));
  }
  TRY_ASSIGN(const kv::SnapshotHeader header,
             create_members(*input, parsed, cluster, directories_in(directory.partial(), parsed, cluster)));
  input.reset();
  std::error_code ignored;
  std::filesystem::remove_all(work, ignored);
  TRY(directory.finish());
  print_result(parsed, cluster, header);
  return {};
}

}  // namespace tools::kvsnap
