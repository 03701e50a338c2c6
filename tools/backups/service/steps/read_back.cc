#include "tools/backups/service/steps/read_back.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "libkv/backup/remote_plan.h"
#include "tools/backups/service/steps/upload_progress.h"
#include "tools/backups/service/steps/uploader.h"
#include "tools/common/output/text.h"

namespace tools {

using namespace kv::backup;

namespace {

/// This note has the cluster, and the last entry of the older file that a test has read last.
constexpr const char* kTestedNote = "/tested";
/// A test reads half of the older files, or more until it has so many bytes. With the default settings, each
/// file is then read about once before it expires.
constexpr std::uint64_t kOlderBytesMin = 256U << 20U;
/// A test stops earlier when this part of STEP_TIMEOUT has passed.
constexpr int kOlderTimeDivisor = 4;
/// A download has at most so many pieces and one backup, which limits the space that it needs.
constexpr std::size_t kDownloadedFilesMax = 64;

struct RemoteFile {
  raft::Index index;  // of its last entry
  bool is_backup = false;
  std::string name;
};

/// Compares files on a remote with what was sent, and notes the damaged ones. Thread: one.
class RemoteChecker {
 public:
  RemoteChecker(BackupHost& host, RemoteCopy& remote, std::string work, Runner::Instant deadline)
      : host_(host), remote_(remote), work_(std::move(work)), deadline_(deadline) {}

  /// Skips files that are gone, unless they are required: they may have been merged or pruned meanwhile.
  Outcome<void> check(const std::vector<RemoteFile>& files, const std::string& required = "") {
    using enum RemoteCopy::Verdict;
    std::vector<std::string> names(files.size());
    std::ranges::transform(files, names.begin(), &RemoteFile::name);
    TRY_ASSIGN(const auto checked, remote_.check(names));
    for (std::size_t i = 0; i < names.size(); ++i) {
      const auto [verdict, bytes] = checked[i];
      if (verdict == kGone && names[i] == required)
        return refuse(kExitData, remote_.place() + ": " + required + " is listed, but cannot be read");
      bytes_ += bytes;
      // Only a matching checksum clears a note, which a test with the private key may have written.
      if (verdict == kIntact) DamageNotes::remove(work_, names[i], host_.notes());
      if (verdict != kDamaged) continue;
      DamageNotes::add(work_, names[i], host_.notes());
      host_.warn(remote_.place() + ": " + names[i] + " is damaged");
      damaged_.push_back(names[i]);
    }
    return {};
  }

  /// Continues where the last test has stopped.
  Outcome<void> check_next_share(std::vector<RemoteFile> files, std::uint64_t cluster) {
    std::ranges::sort(files, {}, &RemoteFile::index);
    if (const auto note = host_.notes().read(work_ + kTestedNote, 2); note && (*note)[0] == cluster)
      std::ranges::rotate(files,
                          std::ranges::upper_bound(files, raft::Index((*note)[1]), {}, &RemoteFile::index));
    const std::uint64_t enough_bytes = bytes_ + kOlderBytesMin;
    std::vector<RemoteFile> batch;
    for (std::size_t done = 1; done <= files.size(); ++done) {
      const RemoteFile& file = batch.emplace_back(files[done - 1]);
      if (done < files.size() && !file.is_backup && batch.size() < kDownloadedFilesMax) continue;
      const raft::Index index = file.index;
      TRY(check(std::exchange(batch, {})));
      // The note could not tell apart files with the same last entry.
      if (done < files.size() && files[done].index == index) continue;
      static_cast<void>(host_.notes().write(work_ + kTestedNote, {cluster, index.value()}));
      if ((2 * done >= files.size() && bytes_ >= enough_bytes) || host_.now() >= deadline_) break;
    }
    return {};
  }

  [[nodiscard]] const std::vector<std::string>& damaged() const { return damaged_; }

 private:
  BackupHost& host_;
  RemoteCopy& remote_;
  const std::string work_;
  const Runner::Instant deadline_;
  std::uint64_t bytes_ = 0;
  std::vector<std::string> damaged_;
};

std::vector<RemoteFile> remote_files(const Catalog& catalog) {
  std::vector<RemoteFile> files;
  files.reserve(catalog.backups.size() + catalog.pieces.size());
  for (const Backup& one : catalog.backups)
    files.push_back({.index = one.index, .is_backup = true, .name = one.path});
  for (const Piece& one : catalog.pieces) files.push_back({.index = one.last.index, .name = one.path});
  return files;
}

}  // namespace

Outcome<void> read_back(BackupHost& host, const BackupSettings& settings, bool skips_noted) {
  const auto folder = host.folder(settings.backup_dir);
  const auto remote = host.remote(settings.remote, folder->root());
  const std::string place = remote->place();
  const std::string work = upload_directory(folder->root(), settings.remote);
  TRY_ASSIGN(const Recipients recipients, host.read_keys(upload_job(settings).recipients));
  TRY_ASSIGN(Catalog catalog, remote->list());
  apply_notes(catalog, work, host.notes());
  // kvsnap test also runs after the member is lost.
  const auto identity = host.member(settings.data_dir)->identity();
  const std::uint64_t cluster = identity ? identity->cluster : newest_history(folder->read_backups()).cluster;
  const History history = newest_history(part_of(catalog, cluster, std::nullopt, recipients.id()));
  Catalog older = part_of(catalog, cluster, history.branch, recipients.id());
  const Backup* const backup = newest_backup(older, history);
  if (backup == nullptr)
    return refuse(kExitNoInput, place + ": has no backup of cluster " + id_text(cluster) + " for ENCRYPT_TO");
  if (const auto chosen = check_chosen(catalog, history); !chosen)
    return refuse(kExitData, place + ": " + chosen.error().text());
  const std::vector<RemoteFile> newest = remote_files(
      {.backups = {*backup}, .pieces = choose_pieces(older.pieces, backup->index, std::nullopt)});
  const DamageNotes noted(work, host.notes());
  take_files(older, [&](const std::string& name) {
    return std::ranges::count(newest, name, &RemoteFile::name) != 0 || (skips_noted && noted.has(name));
  });
  leave_out_cold(older);
  RemoteChecker checker(host, *remote, work, host.now() + settings.step_timeout / kOlderTimeDivisor);
  TRY(checker.check(newest, newest.front().name));
  TRY(checker.check_next_share(remote_files(older), cluster));
  if (!checker.damaged().empty())
    return refuse(kExitData, place + ": has damaged files, such as " + checker.damaged().front() +
                                 "; the service sends them again");
  host.print_result(
      place + ": OK, the newest backup was read back with its log" +
      (recipients.encrypts() ? "; to test the key as well, run: kvsnap test --identity FILE" : ""));
  return {};
}

Outcome<void> check_listing(BackupHost& host, const BackupSettings& settings, std::uint64_t cluster) {
  const std::string root = host.folder(settings.backup_dir)->root();
  const std::string work = upload_directory(root, settings.remote);
  const auto remote = host.remote(settings.remote, root);
  // Uploads go on, so the note must be older than the listing.
  const auto sent = host.notes().read(work + kSentNote, 4);
  TRY_ASSIGN(const Catalog listing, remote->list());
  if (const auto chosen = choose_backups(listing, {});
      !chosen && chosen.error().code == raft::ErrorCode::kInvalidArgument)
    host.warn(remote->place() +
              ": several histories may still be in use, so a restore needs --history; see: kvsnap status " +
              shell_word(remote->place()));
  if (!sent || (*sent)[0] != cluster) return {};
  const History history{cluster, (*sent)[1]};
  const std::uint64_t last_sent = (*sent)[3];
  // The caller reports a remote without any backup. A later branch means that the note is outdated.
  const std::vector<Backup> backups = part_of(listing, cluster).backups;
  if (backups.empty() || std::ranges::max(backups, {}, &Backup::branch).branch > history.branch) return {};
  const auto period = newest_period(listing, history);
  if (!period)
    return refuse(kExitData, remote->place() + ": has no backup of cluster " +
                                 history_name(listing, history) +
                                 ", only of an earlier history; the service or kvsnap upload sends one");
  if (period->last >= raft::Index(last_sent)) return {};
  return refuse(kExitData, remote->place() + ": can only be restored up to entry " +
                               std::to_string(period->last.value()) + ", but entry " +
                               std::to_string(last_sent) +
                               " was uploaded; the service or kvsnap upload sends the missing files");
}

}  // namespace tools
