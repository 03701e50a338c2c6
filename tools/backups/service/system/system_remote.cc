// A real remote and the work directory for it, as the backup service uses them.
#include <sys/stat.h>

#include <cerrno>
#include <fstream>
#include <functional>
#include <utility>

#include "libkv/backup/remote_plan.h"
#include "tools/backups/room.h"
#include "tools/backups/service/destination.h"
#include "tools/backups/service/file_lock.h"
#include "tools/backups/service/system/sent_checksums.h"
#include "tools/backups/service/system/system_host.h"
#include "tools/backups/summary.h"
#include "tools/common/files/scratch_directory.h"

namespace tools {

using namespace kv::backup;

namespace {

bool has_header_of_age(const std::string& path) {
  constexpr std::string_view kHeader = "age-encryption.org/";
  std::string found(kHeader.size(), '\0');
  std::ifstream(path, std::ios::binary).read(found.data(), std::ssize(found));
  return found == kHeader;
}

class SystemRemote final : public RemoteCopy {
 public:
  SystemRemote(const std::string& place, const std::string& root)
      : remote_(place), root_(root), work_(upload_directory(root, place)) {}

  std::string place() override { return remote_.place(); }
  Outcome<std::string> check_mount(const std::string& last_mount) override {
    std::string mount = mount_point_of(remote_.place());
    TRY(check_mounted(remote_.place(), last_mount));
    return mount;
  }
  Outcome<Catalog> list() override { return remote_.list(); }
  Outcome<bool> has_all(const std::vector<std::string>& names) override { return remote_.has_all(names); }
  Outcome<std::vector<Checked>> check(const std::vector<std::string>& names) override {
    if (!sent_) sent_.emplace(work_);
    ScratchDirectory scratch;
    TRY(scratch.create_in(root_, "test"));
    TRY(remote_.download(names, scratch.path()));
    std::vector<Checked> checked;
    for (const std::string& name : names) {
      const std::string path = scratch.path() + "/" + name;
      checked.push_back({.verdict = verdict_on(name, path), .bytes = file_state(path).bytes});
    }
    return checked;
  }

  Outcome<std::string> send_backup(const std::string& path, const std::string& stem,
                                   const Recipients& recipients) override {
    if (recipients.encrypts()) TRY(RoomCheck{.directory = work_}.allows(file_state(path).bytes));
    ScratchDirectory scratch;
    TRY(scratch.create_in(work_, "backup"));
    return remote_.upload(path, stem, recipients, scratch.path() + "/backup.age",
                          std::bind_front(SentChecksums::add, work_));
  }
  Outcome<std::string> send_piece(const PackedPiece& piece, const std::string& stem,
                                  const Recipients& recipients) override {
    return remote_.upload(piece.path, stem, recipients, piece.path + ".age",
                          std::bind_front(SentChecksums::add, work_));
  }
  Outcome<std::string> send_marker(std::string_view text, const std::string& stem,
                                   const Recipients& recipients) override {
    ScratchDirectory scratch;
    TRY(scratch.create_in(work_, "marker"));
    const std::string path = scratch.path() + "/marker";
    if (!(std::ofstream(path) << text << std::endl)) return refuse_errno(kExitIo, path);
    return remote_.upload(path, stem, recipients, path + ".age");
  }
  Outcome<void> remove(const std::vector<std::string>& names) override { return remote_.remove(names); }

 private:
  [[nodiscard]] Verdict verdict_on(const std::string& name, const std::string& path) const {
    if (file_id(path) == FileId()) return Verdict::kGone;
    if (const auto is_same = sent_->matches(name, path))
      return *is_same ? Verdict::kIntact : Verdict::kDamaged;
    const bool is_plausible = name.ends_with(kEncryptedSuffix)
                                  ? has_header_of_age(path)
                                  : !name.contains(".snap.") || verify_path(path);
    return is_plausible ? Verdict::kPlausible : Verdict::kDamaged;
  }

  const Remote remote_;
  const std::string root_;
  const std::string work_;
  std::optional<SentChecksums> sent_;  // read by the first check
};

class SystemTurn final : public UploadTurn {
 public:
  explicit SystemTurn(std::string work) : work_(std::move(work)) {}

  Outcome<bool> take() override {
    if (::mkdir(work_.c_str(), S_IRWXU) != 0 && errno != EEXIST) return refuse_errno(kExitCantCreate, work_);
    return lock_.take(lock_path_);
  }
  bool is_taken() override { return FileLock::is_held(lock_path_); }
  void remove_leftovers() override { remove_abandoned_scratch(work_); }

 private:
  const std::string work_;
  const std::string lock_path_ = work_ + "/lock";
  FileLock lock_;
};

}  // namespace

std::unique_ptr<RemoteCopy> system_remote(const std::string& place, const std::string& root) {
  return std::make_unique<SystemRemote>(place, root);
}

std::unique_ptr<UploadTurn> system_upload_turn(const std::string& work) {
  return std::make_unique<SystemTurn>(work);
}

}  // namespace tools
