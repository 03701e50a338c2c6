#include "tools/backups/remote.h"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <random>
#include <set>
#include <sstream>

#include "libkv/backup/archive.h"
#include "libkv/backup/remote_plan.h"
#include "libraft/base/checksum.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/wall_clock.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/process/child.h"

namespace tools {

using namespace kv::backup;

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
  if (!file) return refuse_errno(exit, path);
  std::string text;
  if (read_all(file, kSmallFileBytesMax, text) == ReadAll::kTooLong)
    return refuse(exit, path + ": is too large");
  return text;
}

/// Returns a key of SSH without its passphrase, which age would ask for again for each file. Without
/// ssh-keygen, that is left to age.
Outcome<std::string> unlock_ssh_key(const std::string& path, const std::string& text) {
  const MemoryFile copy(text);
  TRY_ASSIGN(const FinishedProgram done, run_subprocess({"ssh-keygen", "-p", "-N", "", "-f", copy.path()}));
  if (done.exit_code == 0 || done.exit_code == kExitNotFound) return copy.text();
  return refuse(kExitNoPermission, path + ": " + done.error);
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
  return text.contains("PRIVATE KEY-----") ? unlock_ssh_key(path, text) : text;
}

/// Without the slash, rclone first asks whether it is a file, which a key for only this folder must not.
std::string as_folder(const std::string& place) {
  return place.ends_with('/') || place.ends_with(':') ? place : place + "/";
}

/// rclone takes a colon in a relative path for the end of a remote's name.
std::string local_path(const std::string& path) {
  return path.starts_with('/') ? path : "./" + path;
}

}  // namespace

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
    : place_(place.substr(place.starts_with(kRemotePrefix) ? kRemotePrefix.size() : 0)) {
  // Newer versions of rclone would leave temporary files with names that do not say whose they are.
  ::setenv("RCLONE_INPLACE", "true", 0);
}

Outcome<std::string> Remote::rclone(const std::vector<std::string>& arguments,
                                    const std::vector<std::string>& names) const {
  // rclone would otherwise try for many minutes before it reports a failure.
  std::vector<std::string> words = {
      "rclone", "--quiet", "--retries=1", "--low-level-retries=3", "--contimeout=10s", "--timeout=60s"};
  // rclone stores what it finds out about the shell of a server. If its configuration is read-only, it would
  // wait and try again for seconds, in every run.
  words.emplace_back("--sftp-shell-type=none");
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
                                                "--format=sp", "--separator= ", "--", as_folder(place_)}));
  Catalog catalog = parse_listing(listing);
  catalog.now = raft::wall_clock_now();
  return catalog;
}

Outcome<std::string> Remote::upload(const std::string& file, const std::string& stem,
                                    const Recipients& recipients, const std::string& scratch) const {
  if (recipients.encrypts()) TRY(recipients.encrypt(file, scratch));
  const std::string source = local_path(recipients.encrypts() ? scratch : file);
  // On SFTP, the uploads of two members to one name would be mixed.
  static const std::uint64_t kWriter = std::random_device()();
  std::string name = stored_name(stem, file_state(source).bytes, recipients.encrypts(), kWriter);
  const std::string target = as_folder(place_) + name;
  // By default, rclone first creates the bucket, which a key that is limited to its objects must not.
  // A complete file is never written again, because a restore may be reading it.
  auto sent = rclone(
      {"copyto", "--size-only", "--s3-no-check-bucket", "--gcs-no-check-bucket", "--", source, target});
  if (!sent &&
      (sent.error().text.contains("NoSuchBucket") || sent.error().text.contains("bucket does not exist")))
    sent = rclone({"copyto", "--size-only", "--", source, target});
  ::unlink(scratch.c_str());
  if (!sent) return refuse(sent.error());
  return name;
}

Outcome<void> Remote::download(const std::vector<std::string>& names, const std::string& directory) const {
  if (!names.empty())
    TRY(rclone({"copy", "--retries=3", "--transfers=16", "--", as_folder(place_), local_path(directory)},
               names));
  return {};
}

Outcome<void> Remote::remove(const std::vector<std::string>& names) const {
  if (!names.empty()) TRY(rclone({"delete", "--", as_folder(place_)}, names));
  return {};
}

}  // namespace tools
