#include "tools/backups/notes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <functional>
#include <string_view>
#include <system_error>
#include <utility>

#include "libkv/backup/remote_plan.h"
#include "libkv/backup/settings.h"
#include "libkv/directory/backup_notes.h"
#include "libraft/base/checksum.h"
#include "libraft/base/descriptor.h"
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

class SystemNotes final : public NoteFiles {
 public:
  std::optional<Numbers> read(const std::string& path, std::size_t count) override {
    return kv::read_note(path, count);
  }
  Outcome<void> write(const std::string& path, const Numbers& numbers) override {
    return outcome_of(kv::write_note(path, numbers));
  }
  void touch(const std::string& path) override {
    const raft::Descriptor created(
        ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR | S_IRGRP | S_IROTH));
  }
  void remove(const std::string& path) override { ::unlink(path.c_str()); }
  std::vector<std::string> names_in(const std::string& directory, std::string_view prefix) override {
    std::vector<std::string> names;
    for (const auto& path : raft::list_directory(directory).value_or(raft::Paths())) {
      if (std::string name = path.filename(); name.starts_with(prefix)) names.push_back(std::move(name));
    }
    return names;
  }
  FileState state(const std::string& path) override { return file_state(path); }
};

}  // namespace

NoteFiles& system_notes() {
  static SystemNotes notes;
  return notes;
}

std::string upload_directory(const std::string& root, const std::string& remote) {
  return root + "/" + kUploadPrefix + id_text(raft::checksum(remote));
}

std::string notes_about(const std::string& location) {
  const auto settings = read_settings(settings_path());
  if (!settings || settings->is_off()) return "";
  const BackupDirectory directory(settings->backup_dir);
  if (leads_to_configured_remote(*settings, location))
    return upload_directory(directory.root(), settings->remote);
  std::error_code ignored;
  return std::filesystem::equivalent(BackupDirectory(location).root(), directory.root(), ignored)
             ? directory.root()
             : "";
}

DamageNotes::DamageNotes(std::string directory, NoteFiles& files)
    : directory_(std::move(directory)), files_(&files) {
  if (directory_.empty()) return;
  for (std::string& name : files.names_in(directory_, kDamageNotePrefix)) names_.insert(std::move(name));
}

void DamageNotes::add(const std::string& directory, const std::string& subject, NoteFiles& files) {
  // The file is empty, so the service need not be able to read one that root has made.
  if (!directory.empty()) files.touch(directory + "/" + damage_note_name(subject));
}

void DamageNotes::remove(const std::string& directory, const std::string& subject, NoteFiles& files) {
  files.remove(directory + "/" + damage_note_name(subject));
}

void DamageNotes::keep_only(const std::vector<std::string>& subjects) const {
  std::set<std::string> obsolete = names_;
  for (const std::string& subject : subjects) obsolete.erase(damage_note_name(subject));
  for (const std::string& file : obsolete) files_->remove(directory_ + "/" + file);
}

bool DamageNotes::has(const std::string& subject) const {
  return !names_.empty() && names_.contains(damage_note_name(subject));
}

bool DamageNotes::has_more_than(const DamageNotes& earlier) const {
  return !std::ranges::includes(earlier.names_, names_);
}

std::uint64_t DamageNotes::newest_time() const {
  std::uint64_t newest = 0;
  for (const std::string& file : names_)
    newest = std::max(newest, files_->state(directory_ + "/" + file).written.value());
  return newest;
}

Outcome<void> note_confirmed(const std::string& work, const Confirmed& confirmed, NoteFiles& files) {
  return files.write(work + kConfirmedNote,
                     {confirmed.cluster, confirmed.branch, confirmed.index.value(), confirmed.time.value()});
}

void apply_notes(Catalog& catalog, const std::string& work, NoteFiles& files) {
  if (work.empty()) return;
  if (const auto note = files.read(work + kConfirmedNote, 4)) {
    const Confirmed confirmed{.cluster = (*note)[0],
                              .branch = (*note)[1],
                              .index = raft::Index((*note)[2]),
                              .time = Time((*note)[3])};
    if (newest_backup(catalog, history_of(confirmed)) != nullptr) catalog.confirmations.push_back(confirmed);
  }
  // A damaged file without a replacement stays, so that a restore does not take an older state for the
  // newest.
  Catalog intact = catalog;
  const Catalog damaged = take_files(intact, std::bind_front(&DamageNotes::has, DamageNotes(work, files)));
  const std::vector<std::string> replaced = replaced_files(damaged, intact);
  take_files(catalog, [&](const std::string& name) { return std::ranges::count(replaced, name) != 0; });
}

}  // namespace tools
