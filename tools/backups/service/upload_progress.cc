#include "tools/backups/service/upload_progress.h"

#include <algorithm>
#include <utility>

#include "libkv/backup/report.h"
#include "libkv/directory/backup_notes.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/wall_clock.h"
#include "tools/backups/service/file_lock.h"

namespace tools {

using namespace kv::backup;

namespace {

std::uint64_t noted_time(const std::string& work, const History& history,
                         std::optional<std::uint64_t> remote_id = {}) {
  const auto note = kv::read_note(work + kUploadNoteFile, 4);
  if (!note || History{(*note)[0], (*note)[1]} != history) return 0;
  // The uploader has not judged the remote with this damage yet.
  const std::uint64_t damaged = DamageNotes(work).newest_time();
  if (damaged > file_state(work + kUploadNoteFile).written && damaged <= raft::wall_clock_now()) return 0;
  return !remote_id || (*note)[3] == *remote_id ? (*note)[2] : 0;
}

}  // namespace

Outcome<void> note_uploaded(const std::string& work, const History& history, std::uint64_t until,
                            std::uint64_t remote_id) {
  return outcome_of(
      kv::write_note(work + kUploadNoteFile, {history.cluster, history.branch, until, remote_id}));
}

std::optional<std::uint64_t> uploaded_until(const BackupDirectory& directory, const History& history,
                                            const std::optional<BackupSettings>& settings) {
  if (settings && settings->remote.empty()) return std::nullopt;
  if (settings)
    return noted_time(upload_directory(directory, settings->remote), history, remote_id(*settings));
  std::optional<std::uint64_t> slowest;
  std::pair<std::uint64_t, std::uint64_t> last;  // when it was written, and its time
  for (const auto& path : raft::list_directory(directory.root()).value_or(raft::Paths())) {
    if (!path.filename().string().starts_with(kUploadPrefix)) continue;
    const std::string work = path.string();
    const std::uint64_t written = file_state(work + kUploadNoteFile).written;
    if (written == 0) continue;
    const std::uint64_t until = noted_time(work, history);
    if (FileLock::is_held(work + kUploadLockFile)) slowest = std::min(slowest.value_or(until), until);
    last = std::max(last, std::pair(written, until));
  }
  return slowest || last.first == 0 ? slowest : last.second;
}

}  // namespace tools
