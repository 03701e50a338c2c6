#include "tools/backups/service/saving.h"

#include <unistd.h>

#include <memory>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/backup/backup_directory.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/wall_clock.h"
#include "tools/backups/confirmation.h"
#include "tools/backups/input.h"
#include "tools/backups/room.h"
#include "tools/backups/service/system/system_host.h"
#include "tools/backups/summary.h"
#include "tools/common/files/atomic_file.h"
#include "tools/common/files/scratch_directory.h"
#include "tools/common/output/text.h"

namespace tools {

using namespace kv::backup;

namespace {

/// The files of a member lag behind its confirmation until it stores the commit index, after a second.
constexpr int kReadAttemptsMax = 20;
constexpr std::chrono::milliseconds kReadAgainAfter{500};
constexpr int kNameAttemptsMax = 4;

Outcome<std::unique_ptr<Input>> open_current_state(const std::string& data_dir,
                                                   const kv::Confirmation& confirmed) {
  for (int attempt = 1; attempt <= kReadAttemptsMax; ++attempt) {
    TRY_ASSIGN(auto input, open_input(data_dir));
    TRY_ASSIGN(const kv::SnapshotHeader header, input->header());
    if (header.cluster_id == confirmed.cluster && header.last.index.value() >= confirmed.index) return input;
    std::this_thread::sleep_for(kReadAgainAfter);
  }
  return refuse(kExitTemporary,
                data_dir + ": its files lack entry " + std::to_string(confirmed.index) +
                    ", which the cluster has committed; unless its disk is slow, run: kvsnap verify " +
                    shell_word(data_dir));
}

/// Sets `confirmed` as soon as the member has answered.
Outcome<void> write_backup(const SaveJob& job, kv::Confirmation& confirmed, std::ostream& out) {
  const std::string& data_dir = job.data_dir;
  const std::string& to = job.to;
  const BackupDirectory directory(to);
  const Catalog earlier = directory.read_backups();
  for (const Unfinished& one : earlier.unfinished) remove_abandoned(Leftover::kFile, one.path);
  std::string path;
  std::optional<AtomicFile> file;
  // Another member, or the last run, may have taken the name of this second.
  for (int attempt = 1;; ++attempt) {
    TRY_ASSIGN(confirmed, confirm(data_dir, job.timeout, job.timeout));
    TRY(raft::create_directories_durably(to));
    path = to + "/" + backup_name(Time(confirmed.time));
    Outcome<void> opened = file.emplace(path).open();
    if (opened && ::access(path.c_str(), F_OK) == 0)
      opened = refuse(kExitCantCreate, path + ": already exists");
    if (opened) break;
    if (attempt == kNameAttemptsMax) return opened;
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
  TRY_ASSIGN(auto state, open_current_state(data_dir, confirmed));
  const auto input = with_room_check(std::move(state), {.directory = to, .data_dir = data_dir});
  const std::uint64_t read = raft::wall_clock_now();
  // The backup must not be taken for one of a history that the cluster has left.
  const History history = directory.current(confirmed.cluster);
  // An archive or a log that cannot be read must not prevent a backup.
  StoredLog stored = directory.read_log(confirmed.cluster).value_or(StoredLog());
  if (const Backup* const newest = newest_backup(earlier, history)) stored.index = newest->index;
  if (has_gone_back(stored, raft::Index(confirmed.index),
                    committed_mark(data_dir, stored.last.index).value_or(Mark())) ||
      directory.is_half_set_aside(history))
    TRY(directory.set_aside(history, print_warning));
  TRY_ASSIGN(const SnapshotSummary found, HistoryVerifier().verify(*input, &*file));
  // After a stall, it takes the latest name that is true and free.
  for (auto time = time_for_name(Time(confirmed.time), Time(found.newest_time), Time(read));
       time > Time(confirmed.time); time = time - 1000) {
    const std::string later = to + "/" + backup_name(time);
    if (::access(later.c_str(), F_OK) == 0 || ::access((later + ".part").c_str(), F_OK) == 0) continue;
    file->set_target(path = later);
    break;
  }
  TRY(file->finish());
  out << path + ": saved and verified, revision " + std::to_string(found.header.revision) + ", " +
             std::to_string(found.mark.live_keys) + " keys\n";
  return {};
}

}  // namespace

Outcome<void> save_backup(const SaveJob& job, std::ostream& out) {
  kv::Confirmation confirmed;
  Outcome<void> saved = write_backup(job, confirmed, out);
  if (!job.retention || confirmed.cluster == 0) return saved;
  const auto prune = [&] { return prune_directory(job.to, *job.retention, confirmed.cluster, out); };
  if (!saved && saved.error().is_out_of_space && prune().value_or(1) != 0)
    saved = write_backup(job, confirmed, out);
  if (saved) TRY(prune());
  return saved;
}

Outcome<std::size_t> prune_directory(const std::string& directory, const Retention& retention,
                                     std::optional<std::uint64_t> cluster, std::ostream& out) {
  if (is_remote(directory))
    return refuse_usage("kvsnap upload --keep-days deletes the expired files of a remote");
  return prune_folder(*system_host().folder(directory), retention, cluster,
                      [&out](const std::string& line) { out << line + "\n"; });
}

}  // namespace tools
