#include "tools/backups/notes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <utility>

#include "libkv/backup/settings.h"
#include "libkv/directory/backup_notes.h"
#include "libraft/base/checksum.h"
#include "libraft/base/durable_file.h"
#include "tools/backups/place.h"
#include "tools/common/output/text.h"

namespace tools {

using namespace kv::backup;

namespace {

constexpr std::string_view kDamageNotePrefix = ".damaged-";
constexpr const char* kConfirmedNote = "/confirmed";

std::string damage_note_name(const std::string& subject) {
  return std::string(kDamageNotePrefix) + id_text(raft::checksum(subject));
}

}  // namespace

std::string upload_directory(const BackupDirectory& directory, const std::string& remote) {
  return directory.root() + "/" + kUploadPrefix + id_text(raft::checksum(remote));
}

std::string notes_about(const std::string& location) {
  const auto settings = read_settings(settings_path());
  if (!settings || settings->is_off()) return "";
  const BackupDirectory directory(settings->backup_dir);
  if (is_configured_remote(*settings, location)) return upload_directory(directory, settings->remote);
  std::error_code ignored;
  return std::filesystem::equivalent(BackupDirectory(location).root(), directory.root(), ignored)
             ? directory.root()
             : "";
}

DamageNotes::DamageNotes(std::string directory) : directory_(std::move(directory)) {
  if (directory_.empty()) return;
  for (const auto& path : raft::list_directory(directory_).value_or(raft::Paths())) {
    if (path.filename().string().starts_with(kDamageNotePrefix)) files_.insert(path.filename().string());
  }
}

void DamageNotes::add(const std::string& directory, const std::string& subject) {
  if (directory.empty()) return;
  // The file is empty, so the service need not be able to read one that root has made.
  const std::string path = directory + "/" + damage_note_name(subject);
  const int fd =
      ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR | S_IRGRP | S_IROTH);
  if (fd >= 0) ::close(fd);
}

void DamageNotes::remove(const std::string& directory, const std::string& subject) {
  ::unlink((directory + "/" + damage_note_name(subject)).c_str());
}

void DamageNotes::keep_only(const std::vector<std::string>& subjects) const {
  std::set<std::string> obsolete = files_;
  for (const std::string& subject : subjects) obsolete.erase(damage_note_name(subject));
  for (const std::string& file : obsolete) ::unlink((directory_ + "/" + file).c_str());
}

bool DamageNotes::has(const std::string& subject) const {
  return !files_.empty() && files_.contains(damage_note_name(subject));
}

bool DamageNotes::has_more_than(const DamageNotes& earlier) const {
  return !std::ranges::includes(earlier.files_, files_);
}

std::uint64_t DamageNotes::newest_time() const {
  std::uint64_t newest = 0;
  for (const std::string& file : files_)
    newest = std::max(newest, file_state(directory_ + "/" + file).written);
  return newest;
}

Outcome<void> note_confirmed(const std::string& work, const Confirmed& confirmed) {
  return outcome_of(kv::write_note(work + kConfirmedNote,
                                   {confirmed.cluster, confirmed.branch, confirmed.index, confirmed.time}));
}

std::optional<Confirmed> noted_confirmation(const std::string& work) {
  const auto note = work.empty() ? std::nullopt : kv::read_note(work + kConfirmedNote, 4);
  if (!note) return std::nullopt;
  return Confirmed{.cluster = (*note)[0], .branch = (*note)[1], .index = (*note)[2], .time = (*note)[3]};
}

}  // namespace tools
