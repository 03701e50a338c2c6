// kvsnap upload: keeps a remote copy of a directory of backups up to date.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <future>
#include <iostream>
#include <set>
#include <thread>

#include "libraft/base/checksum.h"
#include "tools/archive/backup_directory.h"
#include "tools/archive/remote_names.h"
#include "tools/common/escape.h"
#include "tools/kvsnap/backups.h"
#include "tools/kvsnap/commands.h"

namespace tools::kvsnap {
namespace {

/// A piece ends after this many bytes, so that a slow connection makes progress.
constexpr std::uint64_t kUploadPieceBytes = 32U << 20U;
/// More than the fields of an entry need in a run.
constexpr std::size_t kUploadEntryBytes = 32;

struct UploadSettings {
  std::string recipients;
  std::optional<std::int64_t> keep_days;
  std::string work;  // a directory for files that are about to be uploaded
};

/// Reads entries of the range, as many as fit into a piece, and returns them in runs.
Outcome<std::vector<std::vector<raft::Entry>>> read_runs(const Archive& archive,
                                                         const IndexSet::Range& range) {
  std::vector<std::vector<raft::Entry>> runs;
  std::size_t run_bytes = 0;
  std::uint64_t bytes = 0;
  const auto read = archive.read(raft::Index(range.first - 1), [&](const raft::Entry& entry) {
    const std::size_t size = entry.bytes().size() + kUploadEntryBytes;
    if (runs.empty() || run_bytes + size > kRunBytes) {
      runs.emplace_back();
      run_bytes = 0;
    }
    runs.back().push_back(entry);
    run_bytes += size;
    bytes += size;
    return entry.index.value() < range.second && bytes < kUploadPieceBytes;
  });
  if (!read) return refuse(failure_of(read.error()));
  if (runs.empty())
    return refuse(kExitData, "entry " + std::to_string(range.first) + " cannot be read from the archive");
  return runs;
}

/// Backups are uploaded by a second thread, so that a large one does not delay the newest entries.
class Uploader {
 public:
  Uploader(const std::string& directory, Remote remote, UploadSettings settings)
      : directory_(directory), remote_(std::move(remote)), settings_(std::move(settings)) {}

  /// Uploads the entries after the newest backup, and a part of the rest. Returns whether more is to do.
  Outcome<bool> step(bool waits_for_backup) {
    TRY_ASSIGN(const Catalog local, directory_.read());
    Outcome<bool> more = upload_missing(local, waits_for_backup);
    // After a failure, it is not known what has arrived.
    if (!more) is_listed_ = false;
    note_progress(local);
    return more;
  }

  [[nodiscard]] std::uint64_t files() const { return files_; }

 private:
  Outcome<bool> upload_missing(const Catalog& local, bool waits_for_backup) {
    if (!is_listed_) {
      TRY_ASSIGN(stored_, remote_.list());
      is_listed_ = true;
    }
    if (!backup_.valid()) start_backup(local);
    const std::uint64_t current = newest_history(local);
    const Backup* base = newest_backup(stored_, current);
    if (base == nullptr) base = newest_backup(local, current);
    for (bool more = true; more;) {
      TRY_ASSIGN(more, upload_piece(local, current, base == nullptr ? 0 : base->index));
    }
    std::set<std::uint64_t> clusters;
    for (const Piece& piece : local.pieces) clusters.insert(piece.cluster);
    bool more = false;
    for (const std::uint64_t cluster : clusters) {
      if (more) break;
      TRY_ASSIGN(more, upload_piece(local, cluster, 0));
    }
    if (backup_.valid() &&
        (waits_for_backup || backup_.wait_for(std::chrono::seconds(0)) == std::future_status::ready)) {
      Outcome<Backup> sent = backup_.get();
      if (!sent && sent.error().exit == kExitData) damaged_.insert(sending_);
      if (!sent) return refuse(sent.error());
      stored_.backups.push_back(std::move(*sent));
      ++files_;
      is_pruned_ = false;
      return true;
    }
    if (!more && !backup_.valid() && !is_pruned_) TRY(delete_expired());
    return more;
  }

  void start_backup(const Catalog& local) {
    const Backup* next = nullptr;
    for (const Backup& backup : local.backups) {
      const std::string stem = remote_stem(backup);
      const auto is_same = [&](const Backup& other) { return remote_stem(other) == stem; };
      if (std::ranges::any_of(stored_.backups, is_same) || std::ranges::any_of(deleted_.backups, is_same) ||
          damaged_.contains(stem))
        continue;
      if (next == nullptr || backup.time > next->time) next = &backup;
    }
    if (next == nullptr) return;
    sending_ = remote_stem(*next);
    backup_ = std::async(std::launch::async, [this, backup = *next]() mutable -> Outcome<Backup> {
      // A damaged backup would let the intact ones on the remote expire.
      TRY(verify_backup_file(backup.path));
      TRY_ASSIGN(backup.path, remote_.upload(backup.path, remote_stem(backup), settings_.recipients,
                                             settings_.work + "/backup.age"));
      return backup;
    });
  }

  /// Uploads the first entries after `after` that the remote lacks. Returns false if there are none.
  Outcome<bool> upload_piece(const Catalog& local, std::uint64_t cluster, std::uint64_t after) {
    IndexSet known(stored_.pieces, cluster);
    for (const Piece& piece : deleted_.pieces) {
      if (piece.cluster == cluster) known.add(piece.first, piece.last);
    }
    const auto range = IndexSet(local.pieces, cluster).first_not_in(known, after);
    if (!range) return false;
    TRY_ASSIGN(const auto archive, Archive::open(directory_.archive(), cluster));
    TRY_ASSIGN(const auto runs, read_runs(archive, *range));
    const raft::Entry& last = runs.back().back();
    Piece piece{.cluster = cluster, .first = range->first, .last = last.index.value(), .time = last.time};
    for (const kv::Confirmation& one : local.confirmations) {
      if (one.cluster == cluster && one.index <= piece.last) piece.time = std::max(piece.time, one.time);
    }
    piece.written = piece.time;
    const SegmentId id{.cluster = cluster, .first = raft::Index(piece.first), .member = piece.last};
    const std::string path = settings_.work + "/piece";
    std::ofstream file(path, std::ios::binary);
    file << encode_segment_header(id);
    for (const auto& run : runs) file << encode_run(id, run);
    if (!file.flush()) return refuse(kExitIo, path + ": " + std::strerror(errno));
    TRY_ASSIGN(piece.path, remote_.upload(path, remote_stem(piece), settings_.recipients, path + ".age"));
    ::unlink(path.c_str());
    stored_.pieces.push_back(std::move(piece));
    ++files_;
    return true;
  }

  /// Lists the remote again, which also shows files that someone else has deleted.
  Outcome<void> delete_expired() {
    if (files_ > 0) {
      TRY_ASSIGN(stored_, remote_.list());
    }
    if (settings_.keep_days) {
      const std::vector<std::string> names = expired_files(stored_, expiry_cutoff(*settings_.keep_days));
      TRY(remote_.remove(names, settings_.work + "/names"));
      const std::set<std::string> gone(names.begin(), names.end());
      const auto move_gone = [&](auto& from, auto& to) {
        const auto is_gone = [&](const auto& item) { return gone.contains(item.path); };
        std::ranges::copy_if(from, std::back_inserter(to), is_gone);
        std::erase_if(from, is_gone);
      };
      move_gone(stored_.backups, deleted_.backups);
      move_gone(stored_.pieces, deleted_.pieces);
    }
    is_pruned_ = true;
    return {};
  }

  /// For the archiver and kvsnap status. An idle cluster is complete on the remote without an upload.
  void note_progress(const Catalog& local) {
    const std::uint64_t cluster = newest_history(local);
    const std::string path = directory_.archive() + kUploadedFile;
    if (!is_listed_ && kv::read_note(path, 2)) return;
    stored_.confirmations = local.confirmations;
    const auto period = newest_period(stored_, cluster);
    if (const auto noted = kv::write_note(path, {cluster, period ? period->until : 0}); !noted)
      std::cerr << "kvsnap: warning: " << noted.error().text() << '\n';
  }

  BackupDirectory directory_;
  const Remote remote_;
  const UploadSettings settings_;
  Catalog stored_;                 // on the remote
  Catalog deleted_;                // there, because it had expired; it is not uploaded again
  std::set<std::string> damaged_;  // the stems of backups that are not uploaded
  std::string sending_;            // the stem of the backup that is being uploaded
  bool is_listed_ = false;
  bool is_pruned_ = false;
  std::uint64_t files_ = 0;
  std::future<Outcome<Backup>> backup_;  // last, because its thread uses the other fields
};

/// Members that share a directory take turns. The lock is held until the process ends.
Outcome<void> lock_work_directory(const std::string& path, bool waits) {
  ::mkdir(path.c_str(), S_IRWXU);
  const std::string lock = path + "/lock";
  const int fd = ::open(lock.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR);
  if (fd < 0) return refuse(kExitCantCreate, lock + ": " + std::strerror(errno));
  if (::flock(fd, waits ? LOCK_EX : LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return {};
  return refuse(kExitTemporary, path + ": another process is uploading to this remote");
}

[[noreturn]] void upload_for_ever(Uploader& uploader, const std::string& place,
                                  std::chrono::milliseconds interval) {
  constexpr std::chrono::minutes kRepeatWarningAfter{1};
  std::optional<std::chrono::steady_clock::time_point> warned;
  for (;;) {
    const auto start = std::chrono::steady_clock::now();
    const Outcome<bool> more = uploader.step(false);
    if (more && std::exchange(warned, std::nullopt)) std::cerr << place << ": uploads work again\n";
    if (!more && (!warned || start > *warned + kRepeatWarningAfter)) {
      std::cerr << "kvsnap: warning: " << more.error().text << "; it is tried again\n";
      warned = start;
    }
    if (!more || !*more) std::this_thread::sleep_until(start + interval);
  }
}

}  // namespace

Outcome<void> upload(const ParsedOptions& parsed) {
  const std::string& directory = parsed.arguments().front();
  const Remote remote(parsed.text("remote"));
  if (remote.place().empty())
    return refuse_usage("--remote is missing: a path of rclone, such as s3:bucket/kvd");
  if (parsed.milliseconds("interval").count() <= 0) return refuse_usage("--interval must be at least 1ms");
  TRY(check_readable(directory));
  UploadSettings settings{
      .recipients = parsed.text("encrypt-to"),
      .keep_days = {},
      .work = BackupDirectory(directory).root() + "/.upload-" + id_text(raft::checksum(remote.place()))};
  if (parsed.is_set("keep-days")) settings.keep_days = parsed.number("keep-days");
  TRY(lock_work_directory(settings.work, parsed.is_on("follow")));
  // From now on, the remote counts as incomplete until the opposite is noted, even if this process fails.
  const std::string note = BackupDirectory(directory).archive() + kUploadedFile;
  if (parsed.is_on("follow") && !kv::read_note(note, 2)) TRY(kv::write_note(note, {0, 0}));
  // A wrong key is reported at once.
  if (!settings.recipients.empty())
    TRY(encrypt(settings.work + "/lock", settings.work + "/piece.age", settings.recipients));
  Uploader uploader(directory, remote, std::move(settings));
  if (parsed.is_on("follow")) upload_for_ever(uploader, remote.place(), parsed.milliseconds("interval"));
  for (bool more = true; more;) {
    TRY_ASSIGN(more, uploader.step(true));
  }
  std::cout << remote.place() << ": " << uploader.files() << " new files\n";
  return {};
}

}  // namespace tools::kvsnap
