// The test of a remote without the private key.
#include <algorithm>
#include <chrono>
#include <fstream>
#include <iostream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/backup/remote_plan.h"
#include "libkv/directory/backup_notes.h"
#include "tools/backups/backups.h"
#include "tools/backups/notes.h"
#include "tools/backups/service/destination.h"
#include "tools/backups/service/sent_checksums.h"
#include "tools/backups/summary.h"
#include "tools/common/files/scratch_directory.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/steps.h"

namespace tools::kvsnap {

using namespace kv::backup;

namespace {

/// In the work directory: the cluster, and the last entry of the older file that a test has read last.
constexpr const char* kTestedNote = "/tested";
/// A test reads half of the older files, or more until it has so many bytes. With the default settings, each
/// file is then read about once before it expires.
constexpr std::uint64_t kOlderBytesMin = 256U << 20U;
/// It stops earlier when this part of STEP_TIMEOUT has passed.
constexpr int kOlderTimeDivisor = 4;
/// A download has at most so many pieces and one backup, which limits the space that it needs.
constexpr std::size_t kDownloadedFilesMax = 64;

struct RemoteFile {
  std::uint64_t index = 0;  // of its last entry
  bool is_backup = false;
  std::string name;
};

bool has_header_of_age(const std::string& path) {
  constexpr std::string_view kHeader = "age-encryption.org/";
  std::string found(kHeader.size(), '\0');
  std::ifstream(path, std::ios::binary).read(found.data(), std::ssize(found));
  return found == kHeader;
}

/// Compares files on a remote with what was sent, and notes the damaged ones. Thread: one.
class RemoteChecker {
 public:
  explicit RemoteChecker(const BackupSettings& settings) : settings_(settings) {}

  /// Skips files that are gone, unless they are required: they may have been merged or pruned meanwhile.
  Outcome<void> check(const std::vector<RemoteFile>& files, const std::string& required = "") {
    ScratchDirectory scratch;
    TRY(scratch.create_in(settings_.backup_dir, "test"));
    std::vector<std::string> names(files.size());
    std::ranges::transform(files, names.begin(), &RemoteFile::name);
    TRY(remote_.download(names, scratch.path()));
    for (const RemoteFile& file : files) {
      const std::string path = scratch.path() + "/" + file.name;
      if (file_id(path) == FileId()) {
        if (file.name == required)
          return refuse(kExitData, remote_.place() + ": " + required + " is listed, but cannot be read");
        continue;
      }
      bytes_ += file_state(path).bytes;
      if (is_intact(file, path)) {
        // Without a checksum, a test with the key knows better.
        if (sent_.knows(file.name)) DamageNotes::remove(work_, file.name);
        continue;
      }
      DamageNotes::add(work_, file.name);
      print_warning(remote_.place() + ": " + file.name + " is damaged");
      damaged_.push_back(file.name);
    }
    return {};
  }

  /// Continues where the last test has stopped.
  Outcome<void> check_next_share(std::vector<RemoteFile> files, std::uint64_t cluster) {
    std::ranges::sort(files, {}, &RemoteFile::index);
    if (const auto note = kv::read_note(work_ + kTestedNote, 2); note && (*note)[0] == cluster)
      std::ranges::rotate(files, std::ranges::upper_bound(files, (*note)[1], {}, &RemoteFile::index));
    const std::uint64_t enough_bytes = bytes_ + kOlderBytesMin;
    std::vector<RemoteFile> batch;
    for (std::size_t done = 1; done <= files.size(); ++done) {
      const RemoteFile& file = batch.emplace_back(files[done - 1]);
      if (done < files.size() && !file.is_backup && batch.size() < kDownloadedFilesMax) continue;
      const std::uint64_t index = file.index;
      TRY(check(std::exchange(batch, {})));
      // The note could not tell apart files with the same last entry.
      if (done < files.size() && files[done].index == index) continue;
      static_cast<void>(kv::write_note(work_ + kTestedNote, {cluster, index}));
      if ((2 * done >= files.size() && bytes_ >= enough_bytes) ||
          std::chrono::steady_clock::now() >= deadline_)
        break;
    }
    return {};
  }

  [[nodiscard]] const std::vector<std::string>& damaged() const { return damaged_; }

 private:
  [[nodiscard]] bool is_intact(const RemoteFile& file, const std::string& path) const {
    if (sent_.knows(file.name)) return sent_.matches(file.name, path);
    if (file.name.ends_with(kEncryptedSuffix)) return has_header_of_age(path);
    return !file.is_backup || verify_path(path).has_value();
  }

  const BackupSettings& settings_;
  const Remote remote_{settings_.remote};
  const std::string work_ = upload_directory(BackupDirectory(settings_.backup_dir), settings_.remote);
  const SentChecksums sent_{work_};
  const std::chrono::steady_clock::time_point deadline_ =
      std::chrono::steady_clock::now() + settings_.step_timeout / kOlderTimeDivisor;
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

Outcome<void> read_back(const BackupSettings& settings, bool skips_noted) {
  const std::string place = Remote(settings.remote).place();
  TRY_ASSIGN(const Recipients recipients, Recipients::read(upload_job(settings).recipients));
  TRY_ASSIGN(const Backups backups, Backups::open(std::string(kRemotePrefix) + place));
  const std::uint64_t cluster = newest_history(BackupDirectory(settings.backup_dir).read_backups()).cluster;
  const History history = newest_history(part_of(backups.catalog, cluster, std::nullopt, recipients.id()));
  Catalog older = part_of(backups.catalog, cluster, history.branch, recipients.id());
  const Backup* const backup = newest_backup(older, history);
  if (backup == nullptr)
    return refuse(kExitNoInput, place + ": has no backup of cluster " + id_text(cluster) + " for ENCRYPT_TO");
  if (const auto chosen = check_chosen(backups.catalog, history); !chosen)
    return refuse(kExitData, place + ": " + chosen.error().text());
  const std::vector<RemoteFile> newest = remote_files(
      {.backups = {*backup}, .pieces = choose_pieces(older.pieces, backup->index, std::nullopt)});
  const DamageNotes noted(upload_directory(BackupDirectory(settings.backup_dir), settings.remote));
  take_files(older, [&](const std::string& name) {
    return std::ranges::count(newest, name, &RemoteFile::name) != 0 || (skips_noted && noted.has(name));
  });
  leave_out_cold(older);
  RemoteChecker checker(settings);
  TRY(checker.check(newest, newest.front().name));
  TRY(checker.check_next_share(remote_files(older), cluster));
  if (!checker.damaged().empty())
    return refuse(kExitData, place + ": has damaged files, such as " + checker.damaged().front() +
                                 "; the service sends them again");
  std::cout << place + ": OK, the newest backup was read back with its log" +
                   (recipients.encrypts() ? "; to test the key as well, run: kvsnap test --identity FILE\n"
                                          : "\n");
  return {};
}

}  // namespace tools::kvsnap
