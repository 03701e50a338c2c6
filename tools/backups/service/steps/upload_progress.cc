#include "tools/backups/service/steps/upload_progress.h"

#include <algorithm>
#include <utility>

namespace tools {

using namespace kv::backup;

namespace {

std::uint64_t noted_time(BackupHost& host, const std::string& work, const History& history,
                         std::optional<std::uint64_t> remote_id = {}) {
  const auto note = host.notes().read(work + kUploadNoteFile, 4);
  if (!note || History{(*note)[0], (*note)[1]} != history) return 0;
  // The uploader has not judged the remote with this damage yet.
  const std::uint64_t damaged = DamageNotes(work, host.notes()).newest_time();
  if (Time(damaged) > host.notes().state(work + kUploadNoteFile).written && damaged <= host.wall_time())
    return 0;
  return !remote_id || (*note)[3] == *remote_id ? (*note)[2] : 0;
}

}  // namespace

Outcome<void> note_uploaded(BackupHost& host, const std::string& work, const History& history,
                            std::uint64_t until, std::uint64_t remote_id) {
  return host.notes().write(work + kUploadNoteFile, {history.cluster, history.branch, until, remote_id});
}

std::optional<std::uint64_t> uploaded_until(BackupHost& host, const std::string& root, const History& history,
                                            const std::optional<BackupSettings>& settings) {
  if (settings && settings->remote.empty()) return std::nullopt;
  if (settings)
    return noted_time(host, upload_directory(root, settings->remote), history, remote_id(*settings));
  std::optional<std::uint64_t> slowest;
  std::pair<std::uint64_t, std::uint64_t> last;  // when it was written, and its time
  for (std::string& work : host.notes().names_in(root, kUploadPrefix)) {
    work.insert(0, root + "/");
    const std::uint64_t written = host.notes().state(work + kUploadNoteFile).written.value();
    if (written == 0) continue;
    const std::uint64_t until = noted_time(host, work, history);
    if (host.upload_turn(work)->is_taken()) slowest = std::min(slowest.value_or(until), until);
    last = std::max(last, std::pair(written, until));
  }
  return slowest || last.first == 0 ? slowest : last.second;
}

}  // namespace tools
