// kvsnap upload: keeps a remote copy of a directory of backups up to date.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <iostream>
#include <thread>

#include "libraft/base/checksum.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/output/text.h"
#include "tools/kvsnap/commands.h"
#include "tools/kvsnap/uploader.h"

namespace tools::kvsnap {

using namespace kv::backup;

namespace {

/// Members that share a directory take turns. The lock is held until the process ends.
class WorkDirectory {
 public:
  explicit WorkDirectory(std::string path) : path_(std::move(path)) {}

  /// Creates and locks the directory, also again after it was deleted.
  Outcome<void> claim(bool waits) {
    const std::string lock = path_ + "/lock";
    struct stat held{};
    struct stat found{};
    if (::fstat(fd_, &held) == 0 && ::stat(lock.c_str(), &found) == 0 && held.st_ino == found.st_ino &&
        held.st_dev == found.st_dev)
      return {};
    if (fd_ >= 0) ::close(fd_);
    ::mkdir(path_.c_str(), S_IRWXU);
    fd_ = ::open(lock.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (fd_ < 0) return refuse(kExitCantCreate, lock + ": " + std::strerror(errno));
    if (::flock(fd_, waits ? LOCK_EX : LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return {};
    return refuse(kExitTemporary, path_ + ": another process is uploading to this remote");
  }

 private:
  const std::string path_;
  int fd_ = -1;
};

/// The remote counts as incomplete until the opposite is noted, even if this process fails.
Outcome<void> announce_remote(const std::string& directory) {
  const std::string note = BackupDirectory(directory).archive() + kUploadedFile;
  return kv::read_note(note, 2) ? Outcome<void>() : outcome_of(kv::write_note(note, {0, 0}));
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
      .interval = parsed.milliseconds("interval"),
      .work = BackupDirectory(directory).root() + "/.upload-" + id_text(raft::checksum(remote.place()))};
  if (parsed.is_set("keep-days")) settings.keep_days = static_cast<std::uint64_t>(parsed.number("keep-days"));
  const bool follows = parsed.is_on("follow");
  WorkDirectory work(settings.work);
  TRY(work.claim(follows));
  if (follows) TRY(announce_remote(directory));
  // A wrong key is reported at once.
  TRY_ASSIGN(const Recipients recipients, Recipients::read(settings.recipients));
  if (recipients.encrypts()) TRY(recipients.encrypt(settings.work + "/lock", settings.work + "/piece.age"));
  Uploader uploader(directory, remote, settings);
  if (!follows) {
    TRY_ASSIGN(const std::uint64_t files, uploader.run_once());
    std::cout << remote.place() << ": " << files << " new files\n";
    return {};
  }
  for (bool has_failed = false;;) {
    const auto earliest = std::chrono::steady_clock::now() + settings.interval / 2;
    Outcome<void> done = work.claim(true);
    if (done) done = announce_remote(directory);
    if (done) done = uploader.run_round();
    if (!done) warn_rarely("upload", done.error().text + "; it is tried again");
    if (std::exchange(has_failed, !done) && done) std::cerr << remote.place() << ": uploads work again\n";
    std::this_thread::sleep_until(std::max(earliest, uploader.next_round()));
  }
}

}  // namespace tools::kvsnap
