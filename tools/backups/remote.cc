#include "tools/backups/remote.h"

#include <unistd.h>

#include <algorithm>
#include <array>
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
#include "libraft/base/file_text.h"
#include "libraft/base/wall_clock.h"
#include "tools/backups/external.h"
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

/// The storage classes of S3 and Azure whose objects are listed, but cannot be read.
constexpr std::array<std::string_view, 3> kColdTiers = {"GLACIER", "DEEP_ARCHIVE", "Archive"};

Outcome<std::string> read_small_file(const std::string& path, ExitCode exit) {
  std::ifstream file(path == "-" ? "/dev/stdin" : path, std::ios::binary);
  if (!file) return refuse_errno(exit, path);
  std::string text;
  if (read_all(file, kSmallFileBytesMax, text) == ReadAll::kTooLong)
    return refuse(exit, path + ": is too large");
  if (text.starts_with("age-encryption.org/")) return text;  // which is binary
  const auto converted = raft::text_of_file(text);
  if (!converted) return refuse(exit, path + " " + converted.error().text());
  return *converted;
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

bool is_ssh_key(std::string_view text) {
  return (text.starts_with("ssh-") || text.starts_with("ecdsa-") || text.starts_with("sk-")) &&
         text.contains(' ');
}

bool is_literal_key(const std::string& text) {
  return (text.starts_with("age1") || is_ssh_key(text) || text.contains("AGE-SECRET-KEY-") ||
          text.contains("PRIVATE KEY-----")) &&
         ::access(text.c_str(), F_OK) != 0;
}

/// Shows whether age accepts `keys`. It writes to standard output, because since version 1.2 it refuses an
/// output that is also its input.
Outcome<FinishedProgram> encrypt_nothing(const char* option, std::string_view keys) {
  return run_installed({"age", "--encrypt", option, "--", "/dev/null"}, keys);
}

}  // namespace

Outcome<Recipients> Recipients::read(const std::string& list) {
  if (list == kSettingOff) return Recipients();
  std::string text;
  std::istringstream parts(list);
  for (std::string one; std::getline(parts >> std::ws, one, ',');) {
    one.erase(one.find_last_not_of(" \t") + 1);
    if (one.empty()) continue;
    if (!is_literal_key(one)) {
      TRY_ASSIGN(one, read_small_file(one, kExitConfig));
    }
    text += one + "\n";
  }
  // age would repeat it in its error message.
  if (text.contains("AGE-SECRET-KEY-") || text.contains("PRIVATE KEY-----"))
    return refuse_recipients(": is a private key; specify the public one");
  std::set<std::string> keys;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (line.ends_with('\r')) line.pop_back();
    line.erase(0, line.find_first_not_of(" \t"));
    if (line.empty() || line.starts_with('#')) continue;
    if (is_ssh_key(line) && (line.contains(" age1") || line.find(" AAAA") != line.rfind(" AAAA")))
      return refuse_recipients(": has a key in the comment of an SSH key; separate keys by commas or lines");
    // age would leave it out with a warning, so its owner could not read the backups.
    if (line.starts_with("ecdsa-") || line.starts_with("sk-"))
      return refuse_recipients(": age cannot use a key of the type " + line.substr(0, line.find(' ')) +
                               "; remove it");
    keys.insert(line);
  }
  if (keys.empty() && !list.empty()) return refuse_recipients(": contains no key");
  Recipients recipients;
  for (const std::string& key : keys) recipients.keys_ += key + "\n";
  return recipients;
}

KeyId Recipients::id() const {
  return encrypts() ? std::max(KeyId(raft::checksum(keys_) >> 32U), kNoKey.next()) : kNoKey;
}

Outcome<void> Recipients::encrypt(const std::string& file, const std::string& to) const {
  TRY_ASSIGN(const FinishedProgram done,
             run_installed({"age", "--encrypt", "--recipients-file=/dev/stdin", "--output=" + to, "--", file},
                           keys_));
  if (done.exit_code == 0) return {};
  TRY(try_keys());
  return refuse(kExitIo, to + ": " + done.error);
}

Outcome<void> Recipients::try_keys() const {
  if (!encrypts()) return {};
  TRY_ASSIGN(const FinishedProgram done, encrypt_nothing("--recipients-file=/dev/stdin", keys_));
  if (done.exit_code == 0) return {};
  return refuse_recipients(": " + done.error);
}

Outcome<void> PrivateKey::unpack(const std::string& file, const std::string& to) {
  const std::string name = file.substr(file.rfind('/') + 1);
  if (::access(file.c_str(), F_OK) != 0) return refuse(kExitData, name + ": is no longer on the remote");
  if (!file.ends_with(kEncryptedSuffix)) return outcome_of(raft::rename_durably(file, to));
  if (!text_) text_ = read_private_key(path_);
  if (!*text_) return refuse(text_->error());
  const auto decrypt = [&](const std::string& output) {
    return run_installed({"age", "--decrypt", "--identity=/dev/stdin", "--output=" + output, "--", file},
                         **text_);
  };
  TRY_ASSIGN(const FinishedProgram done, decrypt(to));
  if (done.exit_code == 0) {
    ::unlink(file.c_str());
    return {};
  }
  // age has one exit code for all failures, so the output and the key are tried separately.
  TRY_ASSIGN(const FinishedProgram without_output, decrypt("/dev/null"));
  ::unlink(file.c_str());
  if (without_output.exit_code == 0) return refuse(kExitIo, to + ": " + done.error);
  TRY_ASSIGN(const FinishedProgram only_key, encrypt_nothing("--identity=/dev/stdin", **text_));
  if (only_key.exit_code != 0 || done.error.contains("recipient"))
    return refuse(kExitNoPermission, name + ": cannot be read with " + path_ + ": " + done.error);
  return refuse(kExitData, name + ": " + without_output.error);
}

Remote::Remote(std::string_view place)
    : place_(place.substr(place.starts_with(kRemotePrefix) ? kRemotePrefix.size() : 0)),
      writer_(std::random_device()()) {}

Outcome<std::string> Remote::rclone(const std::vector<std::string>& arguments,
                                    const std::vector<std::string>& names) const {
  // rclone would otherwise try for many minutes before it reports a failure.
  std::vector<std::string> words = {"rclone", "--retries=1", "--low-level-retries=3", "--contimeout=10s",
                                    "--timeout=60s"};
  // rclone stores what it finds out about the shell of a server. If its configuration is read-only, it would
  // wait and try again for seconds, in every run. Without a shell, an SFTP server computes no checksums, so
  // an upload is only checked by its size until a test reads it back.
  words.emplace_back("--sftp-shell-type=none");
  if (!names.empty()) words.emplace_back("--files-from-raw=/dev/stdin");
  if (!names.empty() && names.size() <= kLookedUpFilesMax) words.emplace_back("--no-traverse");
  words.insert(words.end(), arguments.begin(), arguments.end());
  std::string input;
  for (const std::string& name : names) input += name + "\n";
  TRY_ASSIGN(FinishedProgram done, run_installed(words, input));
  if (done.exit_code == 0) return std::move(done.output);
  if (done.exit_code == kRcloneNoDirectory && arguments.front() == "lsf" && done.output.empty())
    return refuse(kExitNoInput,
                  place_ + ": the bucket does not exist; check the spelling, or create it first");
  if (done.error.contains("section in config file"))
    done.error += "; check the name of the remote, or set RCLONE_CONFIG, for example to /etc/kvd/rclone.conf";
  return refuse(kExitUnavailable, place_ + ": rclone " + arguments.front() + " has failed: " + done.error);
}

Outcome<void> Remote::check_bucket() const {
  const std::size_t colon = place_.rfind(':');
  if (colon == std::string::npos || place_.starts_with('/')) return {};
  const std::string root = as_folder(place_.substr(0, place_.find('/', colon + 2)));
  TRY_ASSIGN(const std::string features, rclone({"backend", "features", "--", root}));
  if (features.contains("\"BucketBased\": true")) TRY(rclone({"lsf", "--dirs-only", "--", root}));
  return {};
}

Outcome<Catalog> Remote::list() const {
  const auto listing = rclone({"lsf", "--recursive", "--max-depth=2", "--files-only", "--format=Tsp",
                               "--separator= ", "--", as_folder(place_)});
  if (!listing && listing.error().exit != kExitNoInput) return refuse(listing.error());
  if (!listing) TRY(check_bucket());
  std::string files;
  std::set<std::string> cold;
  std::istringstream lines(listing.value_or(""));
  for (std::string tier, file; std::getline(lines, tier, ' ') && std::getline(lines, file);) {
    if (std::ranges::count(kColdTiers, tier) != 0) cold.insert(file.substr(file.find(' ') + 1));
    files.append(file).append("\n");
  }
  Catalog catalog = parse_listing(files);
  for (Backup& one : catalog.backups) one.is_cold = cold.contains(one.path);
  for (Piece& one : catalog.pieces) one.is_cold = cold.contains(one.path);
  catalog.now = Time(raft::wall_clock_now());
  return catalog;
}

Outcome<bool> Remote::has_all(const std::vector<std::string>& names) const {
  if (names.empty()) return true;
  TRY_ASSIGN(const std::string listing, rclone({"lsf", "--recursive", "--files-only", "--format=sp",
                                                "--separator= ", "--", as_folder(place_)},
                                               names));
  const Catalog found = parse_listing(listing);
  return found.backups.size() + found.pieces.size() >= names.size();
}

Outcome<std::string> Remote::upload(const std::string& file, const std::string& stem,
                                    const Recipients& recipients, const std::string& scratch,
                                    const BeforeSending& before) const {
  if (recipients.encrypts()) TRY(recipients.encrypt(file, scratch));
  const std::string source = local_path(recipients.encrypts() ? scratch : file);
  std::string name = stored_name(stem, file_state(source).bytes, recipients.encrypts(), writer_);
  if (before) TRY(before(name, source));
  const std::string target = as_folder(place_) + name;
  // By default, rclone first creates the bucket, even a misspelt one.
  // A complete file is never written again, because a restore may be reading it.
  auto sent = rclone(
      {"copyto", "--size-only", "--s3-no-check-bucket", "--gcs-no-check-bucket", "--", source, target});
  ::unlink(scratch.c_str());
  if (!sent) return refuse(sent.error());
  // rclone does not sync local files.
  if (place_.starts_with('/') || !place_.contains(':')) {
    static_cast<void>(raft::sync_path(place_ + "/.."));  // the folder may be new, and its parent unreadable
    for (const std::string& path : {target, target.substr(0, target.rfind('/') + 1), place_}) {
      // Another uploader may have merged and deleted it already.
      if (const auto synced = raft::sync_path(path); !synced && ::access(path.c_str(), F_OK) == 0)
        return refuse(synced.error());
    }
  }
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
