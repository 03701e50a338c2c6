// snapshot save, snapshot status: backups of a cluster. libkv/snapshot/FORMAT.md describes the format.
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/snapshot.h"
#include "libkv/etcd/bbolt/format.h"
#include "libkv/etcd/database_reader.h"
#include "libkv/snapshot/digest.h"
#include "libkv/snapshot/stream_reader.h"
#include "tools/backups/summary.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/files/atomic_file.h"
#include "tools/common/output/format.h"
#include "tools/common/output/progress.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

/// Recognises the format, and verifies what a restore verifies. Of a snapshot of etcd, only the checksum at
/// its end is verified. Thread: one.
class SnapshotVerifier {
 public:
  Outcome<void> push(std::string_view bytes) {
    if (bytes.empty()) return {};
    // If it is neither, the error of kvd's reader says so.
    if (bytes_ == 0) is_etcd_ = kv::bbolt::decode_meta_page(bytes).has_value();
    bytes_ += bytes.size();
    if (!is_etcd_) return outcome_of(reader_.push(bytes));
    checksum_ += bytes;
    if (checksum_.size() > kv::kDigestBytes) {
      const std::size_t before = checksum_.size() - kv::kDigestBytes;
      digest_.update(std::string_view(checksum_).substr(0, before));
      checksum_.erase(0, before);
    }
    return {};
  }

  /// Has to be called after the last byte. The result describes the state only for kvd's format.
  Outcome<kv::EndMark> finish() {
    if (!is_etcd_) {
      TRY(reader_.finish());
      TRY_ASSIGN(const kv::StoreMetadata found, history_.finish(*reader_.header()));
      return found.mark;
    }
    if (digest_.value() != checksum_)
      return refuse(kExitData, "the checksum at the end of the snapshot is wrong");
    return kv::EndMark();
  }

  [[nodiscard]] bool is_etcd() const { return is_etcd_; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }

 private:
  bool is_etcd_ = false;
  std::uint64_t bytes_ = 0;
  HistoryVerifier history_;
  kv::StreamReader reader_{history_.visitor(), kv::FileChecksum::kAllowed};
  kv::Digest digest_;     // of all bytes of an etcd snapshot except `checksum_`
  std::string checksum_;  // the last bytes, which are the checksum if nothing follows
};

constexpr std::array kSaveOptions = {
    choice_option("format", "FORMAT", "kvd|etcd", "kvd, or etcd for a file that etcd's tools can read",
                  "kvd"),
};

Outcome<ExitCode> run_save(Context& context) {
  const std::string& path = context.options.arguments()[0];
  // A container image has kvctl under the name etcdctl, for existing backup jobs.
  const bool is_chosen = context.options.is_set("format") || !context.io.is_called_etcdctl;
  const std::string format = is_chosen ? context.options.text("format") : "etcd";
  AtomicFile file(path);
  TRY(file.open());
  SnapshotVerifier verifier;
  std::string version;
  {
    Progress progress(context.progress(), "saving", "bytes");
    SnapshotDownload download(context.client, {.format = format});
    for (;;) {
      TRY_ASSIGN(const auto part, download.next());
      if (!part) break;
      TRY(verifier.push(part->blob()));
      version = part->version();
      progress.update(verifier.bytes(), verifier.bytes() + part->remaining_bytes());
      TRY(file.write(part->blob()));
    }
  }
  TRY(verifier.finish());
  if (format == "etcd" && !verifier.is_etcd()) {
    return refuse(kExitProtocol,
                  "this server does not support --format etcd; save the snapshot without it, and "
                  "convert it: kvsnap convert --format etcd");
  }
  TRY(file.finish());
  std::ostream* const notices = file.is_stream() ? context.notices() : &context.io.out;
  if (notices != nullptr) {
    *notices << "Snapshot saved at " << (path == "-" ? "standard output" : path) << "\nServer version "
             << version << '\n';
  }
  return kExitOk;
}

/// Prints the same information as etcdutl.
void print_snapshot_status(std::ostream& out, Format format, const kv::EtcdStatus& status) {
  JsonWriter json;
  json.begin_object().key("hash").unsigned_number(status.hash).key("revision").number(status.revision);
  json.key("totalKey").unsigned_number(status.keys).key("totalSize").unsigned_number(status.bytes);
  const ListItem item{.cells = {format_hex(status.hash, 8), std::to_string(status.revision),
                                std::to_string(status.keys), format_bytes(status.bytes)},
                      .json = json.end_object().take(),
                      .fields = field_line("Hash", status.hash) + field_line("Revision", status.revision) +
                                field_line("Keys", status.keys) + field_line("Size", status.bytes)};
  print_list(out, format == Format::kJson ? Format::kJsonl : format,
             {"hash", "revision", "total keys", "total size"}, {item});
}

/// Reads and verifies a whole snapshot.
Outcome<kv::EndMark> read_snapshot(std::istream& in, SnapshotVerifier& verifier) {
  std::string chunk(kReadBytes, '\0');
  while (in) {
    in.read(chunk.data(), static_cast<std::streamsize>(chunk.size()));
    TRY(verifier.push(std::string_view(chunk).substr(0, static_cast<std::size_t>(in.gcount()))));
  }
  return verifier.finish();
}

Outcome<ExitCode> run_snapshot_status(Context& context) {
  const std::string& path = context.options.arguments()[0];
  std::ifstream file;
  if (path != "-") {
    std::error_code ignored;
    if (std::filesystem::is_directory(path, ignored)) {
      return refuse(
          kExitNoInput,
          path + " is a directory; to inspect the data directory of a stopped member, run: kvsnap info " +
              shell_word(path));
    }
    file.open(path, std::ios::binary);
    if (!file) return refuse(kExitNoInput, path + ": cannot be read");
  }
  SnapshotVerifier verifier;
  const std::string name = path == "-" ? "standard input" : path;
  const auto mark = read_snapshot(path == "-" ? context.io.in : file, verifier);
  if (!mark) return refuse(mark.error().exit, name + ": " + mark.error().text);
  kv::EtcdStatus status{.hash = static_cast<std::uint32_t>(mark->chain),
                        .revision = mark->revision,
                        .keys = mark->live_keys,
                        .bytes = verifier.bytes()};
  if (verifier.is_etcd()) {
    TRY_ASSIGN(status, kv::read_etcd_status(path));
  }
  print_snapshot_status(context.io.out, context.settings.format, status);
  return kExitOk;
}

}  // namespace

extern const CommandList kSnapshotCommands = {
    Command(run_save, kAnyFormat,
            {.name = "snapshot save",
             .arguments = "FILE",
             .summary = "Save a backup of the cluster to a file",
             .details = "The snapshot is consistent, and writes continue while it is taken. It is verified\n"
                        "while it is received, and FILE is created or replaced only when it is complete.\n"
                        "If FILE is -, the snapshot is written to standard output.\n"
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
