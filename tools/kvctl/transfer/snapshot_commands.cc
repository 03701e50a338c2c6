// snapshot save, snapshot status: backups of a cluster. libkv/snapshot/FORMAT.md describes the format.
#include <array>
#include <filesystem>
#include <ostream>
#include <string>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/snapshot.h"
#include "tools/backups/current_member.h"
#include "tools/backups/input.h"
#include "tools/backups/snapshot_status.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/files/atomic_file.h"
#include "tools/common/output/format.h"
#include "tools/common/output/progress.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr std::array kSaveOptions = {
    choice_option("format", "FORMAT", "kvd|etcd", "kvd, or etcd for a file that etcd's tools can read",
                  "kvd"),
};

Outcome<ExitCode> run_save(Context& context) {
  const std::string& path = context.options.arguments()[0];
  // A container image has kvctl under the name etcdctl, for existing backup jobs.
  const bool is_chosen = context.options.is_set("format") || !context.io.follows_etcd;
  const std::string format = is_chosen ? context.options.text("format") : "etcd";
  AtomicFile file(path);
  TRY(file.open(context.settings.quiet));
  TRY_ASSIGN(const SnapshotSourceChoice source, choose_snapshot_source(context.client));
  // etcd's procedures save a snapshot of a cluster without a quorum, or with an alarm.
  std::error_code ignored;
  const bool may_be_stale =
      context.io.follows_etcd && (file.is_stream() || !std::filesystem::exists(path, ignored));
  SnapshotVerifier verifier;
  std::string version;
  {
    Progress progress(context.progress(), "saving", "bytes");
    Client member(context.client, source.settings);
    SnapshotDownload download(member, {.format = format});
    for (;;) {
      TRY_ASSIGN(const auto part, download.next());
      // An error of the server comes first, because it says more.
      if (!source.confirmed && !may_be_stale) return refuse_unconfirmed("the snapshot", source.failure);
      if (!part) break;
      TRY(verifier.push(part->blob()));
      version = part->version();
      progress.update(verifier.bytes(), verifier.bytes() + part->remaining_bytes());
      TRY(file.write(part->blob()));
    }
  }
  TRY_ASSIGN(const kv::EndMark end, verifier.finish());
  if (format == "etcd" && !verifier.is_etcd()) {
    return refuse(kExitProtocol,
                  "this server does not support --format etcd; save the snapshot without it, and "
                  "convert it: kvsnap convert --format etcd");
  }
  // Behind a load balancer, the snapshot can come from another member than the proof.
  const bool is_current = source.confirmed && (verifier.is_etcd() || end.revision >= *source.confirmed);
  if (!is_current && !may_be_stale) return refuse_unconfirmed("the snapshot");
  if (!context.io.follows_etcd && !file.is_stream())
    TRY(check_replaceable(path, verifier.is_etcd() ? source.confirmed.value_or(0) : end.revision));
  TRY(file.finish());
  if (!is_current)
    context.io.err << "warning: " << (path == "-" ? "the snapshot" : path) << kUnconfirmedText << std::endl;
  std::ostream* const notices = file.is_stream() ? context.notices() : &context.io.out;
  if (notices != nullptr) {
    *notices << "Snapshot saved at " << (path == "-" ? "standard output" : path) << "\nServer version "
             << version << '\n';
  }
  return kExitOk;
}

Outcome<ExitCode> run_snapshot_status(Context& context) {
  const std::string& path = context.options.arguments()[0];
  if (path == "-" && context.io.in_is_terminal) TRY(check_binary_standard_input());
  TRY(print_snapshot_status(path, context.io.in, context.io.out, context.settings.format,
                            context.io.follows_etcd));
  return kExitOk;
}

}  // namespace

extern const CommandList kSnapshotCommands = {
    Command(
        run_save, kAnyFormat,
        {.name = "snapshot save",
         .arguments = "FILE",
         .summary = "Save a backup of the cluster to a file",
         .details = "The snapshot is consistent, and writes continue while it is taken. It is verified\n"
                    "while it is received, and FILE is created or replaced only when it is complete.\n"
                    "If FILE is -, the snapshot is written to standard output.\n"
                    "\n"
                    "It comes from a member that confirms with a majority that it is current. If none can,\n"
                    "the command fails; kvsnap convert can still save the data directory of a member.\n"
                    "Under the name etcdctl, it then only warns, unless it would replace a file.\n"
                    "kvctl does not replace a file that is no snapshot, or that has a higher revision.\n"
                    "\n"
                    "Use kvsnap to read a snapshot and to restore a cluster from it. Snapshots with\n"
                    "--format etcd can also be restored with etcd's tools.",
         .options = kSaveOptions,
         .examples = "kvctl snapshot save backup.snap\n"
                     "kvsnap restore backup.snap --data-dir /var/lib/kvd\n"
                     "kvctl snapshot save - | kvsnap verify -"}),
    Command(run_snapshot_status, kListFormats,
            {.name = "snapshot status",
             .arguments = "FILE",
             .summary = "Verify a snapshot and print its status",
             .details = "Prints its hash, revision, number of keys and size.",
             .examples = "kvctl snapshot status backup.snap -w table\n"
                         "kvsnap restore backup.snap --data-dir /var/lib/kvd",
             .offline = true})};

}  // namespace tools::kvctl
