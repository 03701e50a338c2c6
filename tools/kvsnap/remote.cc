#include "tools/kvsnap/remote.h"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <set>
#include <sstream>

#include "libraft/base/checksum.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/wall_clock.h"
#include "tools/archive/archive.h"
#include "tools/archive/remote_names.h"
#include "tools/archive/subprocess.h"
#include "tools/common/error_exit.h"
#include "tools/common/line_reader.h"

namespace tools::kvsnap {
namespace {

/// rclone's exit code for a directory that does not exist.
constexpr int kRcloneNoDirectory = 3;
/// rclone looks up so many files one by one. For more, listing their directory takes fewer requests.
constexpr std::size_t kLookedUpFilesMax = 10;
constexpr std::size_t kSmallFileBytesMax = 1U << 20U;

Outcome<FinishedProgram> run_installed(const std::vector<std::string>& words, std::string_view input = {}) {
  TRY_ASSIGN(FinishedProgram done, run_subprocess(words, input));
  if (done.exit_code != kExitNotFound) return done;
  return refuse(kExitNotFound, words.front() + ": is not installed; run: apt install " + words.front());
}

Outcome<std::string> read_small_file(const std::string& path, ExitCode exit) {
  std::ifstream file(path == "-" ? "/dev/stdin" : path, std::ios::binary);
  if (!file) return refuse(exit, path + ": " + std::strerror(errno));
  std::string text;
  if (read_all(file, kSmallFileBytesMax, text) == ReadAll::kTooLong)
    return refuse(exit, path + ": is too large");
  return text;
}

Outcome<std::string> read_private_key(const std::string& path) {
  if (path.empty())
    return refuse_usage("the backups are encrypted; specify the file with the private key: --identity FILE");
  TRY_ASSIGN(std::string text, read_small_file(path, kExitNoPermission));
  if (text.starts_with("age-encryption.org/") || text.starts_with("-----BEGIN AGE ENCRYPTED FILE")) {
    TRY_ASSIGN(FinishedProgram done, run_installed({"age", "--decrypt"}, text));
    if (done.exit_code != 0) return refuse(kExitNoPermission, path + ": " + done.error);
    text = std::move(done.output);
  }
  if (text.empty()) return refuse(kExitNoPermission, path + ": contains no key");
  return text;
}

/// rclone takes a colon in a relative path for the end of a remote's name.
std::string local_path(const std::string& path) {
  return path.starts_with('/') ? path : "./" + path;
}

}  // namespace

/// rclone stores in its configuration what it finds out about a server. If it cannot, it waits and tries
/// again for seconds, in every run. It then gets a copy.
class WritableSettings {
 public:
  ~WritableSettings() {
    std::error_code ignored;
    if (!directory_.empty()) std::filesystem::remove_all(directory_, ignored);
  }

  /// Returns the file of the copy, or nothing if none is needed or possible.
  std::optional<std::string> path() {
    const char* const given = std::getenv("RCLONE_CONFIG");
    std::error_code error;
    const auto original = std::filesystem::canonical(given == nullptr ? "" : given, error);
    if (error || !std::filesystem::is_regular_file(original, error) ||
        ::access(original.parent_path().c_str(), W_OK) == 0)
      return std::nullopt;
    const auto text = read_small_file(original.string(), kExitConfig);
    const std::lock_guard lock(mutex_);
    if (::access(directory_.c_str(), W_OK) != 0) {
      directory_ = (std::filesystem::temp_directory_path(error) / "kvsnap.XXXXXX").string();
      if (error || ::mkdtemp(directory_.data()) == nullptr) directory_.clear();
    }
    if (!text || directory_.empty()) return std::nullopt;
    std::string copy = directory_ + "/rclone.conf";
    const bool is_current = *text == copied_ && ::access(copy.c_str(), F_OK) == 0;
    if (!is_current && !raft::write_durably(copy, *text)) return std::nullopt;
    copied_ = *text;
    return copy;
  }

 private:
  std::mutex mutex_;  // guards the following fields
  std::string directory_;
  std::string copied_;
};

Outcome<Recipients> Recipients::read(const std::string& list) {
  std::string text;
  std::istringstream parts(list);
  for (std::string one; std::getline(parts, one, ',');) {
    const bool is_key = one.starts_with("age1") || one.starts_with("ssh-") || one.contains("AGE-SECRET-KEY-");
    if (!is_key || ::access(one.c_str(), F_OK) == 0) {
      TRY_ASSIGN(one, read_small_file(one, kExitConfig));
    }
    text += one + "\n";
  }
  // age would repeat it in its error message.
  if (text.contains("AGE-SECRET-KEY-") || text.contains("PRIVATE KEY-----"))
    return refuse(kExitConfig, "--encrypt-to: is a private key; specify the public one");
  std::set<std::string> keys;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (line.ends_with('\r')) line.pop_back();
    if (!line.empty() && !line.starts_with('#')) keys.insert(line);
  }
  if (keys.empty() && !list.empty()) return refuse(kExitConfig, "--encrypt-to: contains no key");
  Recipients recipients;
  for (const std::string& key : keys) recipients.keys_ += key + "\n";
  return recipients;
}

std::uint64_t Recipients::id() const {
  return encrypts() ? std::max(raft::checksum(keys_) >> 32U, kNoKey + 1) : kNoKey;
}

Outcome<void> Recipients::encrypt(const std::string& file, const std::string& to) const {
  TRY_ASSIGN(const FinishedProgram done,
             run_installed({"age", "--encrypt", "--recipients-file=/dev/stdin", "--output=" + to, "--", file},
                           keys_));
  if (done.exit_code != 0) return refuse(kExitConfig, "--encrypt-to: " + done.error);
  return {};
}

Outcome<void> PrivateKey::unpack(const std::string& file, const std::string& to) {
  const std::string name = file.substr(file.rfind('/') + 1);
  if (::access(file.c_str(), F_OK) != 0) return refuse(kExitData, name + ": is no longer on the remote");
  if (!file.ends_with(kEncryptedSuffix)) return outcome_of(raft::rename_durably(file, to));
  if (!text_) text_ = read_private_key(path_);
  if (!*text_) return refuse(text_->error());
  TRY_ASSIGN(
      const FinishedProgram done,
      run_installed({"age", "--decrypt", "--identity=/dev/stdin", "--output=" + to, "--", file}, **text_));
  ::unlink(file.c_str());
  if (done.exit_code == 0) return {};
  if (done.error.contains("any of the recipients") || done.error.contains("/dev/stdin"))
    return refuse(kExitNoPermission, name + ": cannot be read with " + path_ + ": " + done.error);
  return refuse(done.error.contains("no space left") ? kExitIo : kExitData, name + ": " + done.error);
}

Remote::Remote(std::string_view place)
    : place_(place.substr(place.starts_with(kRemotePrefix) ? kRemotePrefix.size() : 0)),
      settings_(std::make_shared<WritableSettings>()) {}

Outcome<std::string> Remote::rclone(const std::vector<std::string>& arguments,
                                    const std::vector<std::string>& names) const {
  // rclone would otherwise try for many minutes before it reports a failure.
  std::vector<std::string> words = {
      "rclone", "--quiet", "--retries=1", "--low-level-retries=3", "--contimeout=10s", "--timeout=60s"};
  if (const auto copy = settings_->path()) words.push_back("--config=" + *copy);
  if (!names.empty()) words.emplace_back("--files-from-raw=/dev/stdin");
  if (!names.empty() && names.size() <= kLookedUpFilesMax) words.emplace_back("--no-traverse");
  words.insert(words.end(), arguments.begin(), arguments.end());
  std::string input;
  for (const std::string& name : names) input += name + "\n";
  TRY_ASSIGN(FinishedProgram done, run_installed(words, input));
  if (done.exit_code == 0) return std::move(done.output);
  if (done.exit_code == kRcloneNoDirectory && arguments.front() == "lsf" && done.output.empty())
    return std::string();
  return refuse(kExitUnavailable, place_ + ": rclone " + arguments.front() + " has failed: " + done.error);
}

Outcome<Catalog> Remote::list() const {
  TRY_ASSIGN(const std::string listing, rclone({"lsf", "--recursive", "--max-depth=2", "--files-only",
                                                "--format=sp", "--separator= ", "--", place_}));
  Catalog catalog = parse_listing(listing);
  catalog.now = raft::wall_clock_now();
  return catalog;
}

Outcome<std::string> Remote::upload(const std::string& file, const std::string& stem,
                                    const Recipients& recipients, const std::string& scratch) const {
  if (recipients.encrypts()) TRY(recipients.encrypt(file, scratch));
  const std::string source = local_path(recipients.encrypts() ? scratch : file);
  std::string name = stored_name(stem, file_state(source).bytes, recipients.encrypts());
  const std::string target = place_ + (place_.ends_with('/') || place_.ends_with(':') ? "" : "/") + name;
  // By default, rclone first creates the bucket, which a key that is limited to its objects must not.
  auto sent = rclone(
      {"copyto", "--ignore-times", "--s3-no-check-bucket", "--gcs-no-check-bucket", "--", source, target});
  if (!sent &&
      (sent.error().text.contains("NoSuchBucket") || sent.error().text.contains("bucket does not exist")))
    sent = rclone({"copyto", "--ignore-times", "--", source, target});
  ::unlink(scratch.c_str());
  if (!sent) return refuse(sent.error());
  return name;
}

Outcome<void> Remote::download(const std::vector<std::string>& names, const std::string& directory) const {
  if (!names.empty())
    TRY(rclone({"copy", "--retries=3", "--transfers=16", "--", place_, local_path(directory)}, names));
  return {};
}

Outcome<void> Remote::remove(const std::vector<std::string>& names) const {
  if (!names.empty()) TRY(rclone({"delete", "--", place_}, names));
  return {};
}

}  // namespace tools::kvsnap
