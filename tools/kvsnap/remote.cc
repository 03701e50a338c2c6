#include "tools/kvsnap/remote.h"

#include <unistd.h>

#include <fstream>
#include <sstream>

#include "libraft/base/durable_file.h"
#include "tools/archive/archive.h"
#include "tools/archive/remote_names.h"
#include "tools/archive/subprocess.h"
#include "tools/common/error_exit.h"

namespace tools::kvsnap {
namespace {

/// rclone's exit code for a directory that does not exist.
constexpr int kRcloneNoDirectory = 3;

Outcome<FinishedProgram> run_installed(const std::vector<std::string>& words) {
  TRY_ASSIGN(FinishedProgram done, run_subprocess(words));
  if (done.exit_code != kExitNotFound) return done;
  return refuse(kExitNotFound, words.front() + ": is not installed; run: apt install " + words.front());
}

/// rclone would otherwise try for many minutes before it reports a failure.
Outcome<std::string> rclone(const std::string& place, const std::vector<std::string>& arguments) {
  std::vector<std::string> words = {
      "rclone", "--quiet", "--retries=1", "--low-level-retries=3", "--contimeout=10s", "--timeout=60s"};
  words.insert(words.end(), arguments.begin(), arguments.end());
  TRY_ASSIGN(FinishedProgram done, run_installed(words));
  if (done.exit_code == 0) return std::move(done.output);
  if (done.exit_code == kRcloneNoDirectory && arguments.front() == "lsf" && done.output.empty())
    return std::string();
  return refuse(kExitUnavailable, place + ": rclone " + arguments.front() + " has failed: " + done.error);
}

Outcome<void> write_names(const std::vector<std::string>& names, const std::string& path) {
  std::ofstream file(path);
  for (const std::string& name : names) file << name << '\n';
  if (!file.flush()) return refuse(kExitIo, path + ": cannot be written");
  return {};
}

}  // namespace

Remote::Remote(std::string_view place)
    : place_(place.substr(place.starts_with(kRemotePrefix) ? kRemotePrefix.size() : 0)) {}

Outcome<Catalog> Remote::list() const {
  TRY_ASSIGN(const std::string listing, rclone(place_, {"lsf", "--recursive", "--max-depth=2", "--files-only",
                                                        "--format=sp", "--separator= ", "--", place_}));
  return parse_listing(listing);
}

Outcome<std::string> Remote::upload(const std::string& file, const std::string& stem,
                                    const std::string& recipients, const std::string& scratch) const {
  const bool encrypts = !recipients.empty();
  if (encrypts) TRY(encrypt(file, scratch, recipients));
  const std::string& source = encrypts ? scratch : file;
  std::string name = stored_name(stem, file_state(source).bytes, encrypts);
  const bool has_separator = place_.ends_with('/') || place_.ends_with(':');
  // rclone takes a colon in a relative path for the end of a remote's name.
  const auto sent =
      rclone(place_, {"copyto", "--ignore-times", "--", source.starts_with('/') ? source : "./" + source,
                      place_ + (has_separator ? "" : "/") + name});
  ::unlink(scratch.c_str());
  if (!sent) return refuse(sent.error());
  return name;
}

Outcome<void> Remote::download(const std::vector<std::string>& names, const std::string& directory) const {
  const std::string list = directory + "/names";
  TRY(write_names(names, list));
  TRY(rclone(place_, {"copy", "--retries=3", "--transfers=16", "--files-from-raw", list, "--", place_,
                      directory.starts_with('/') ? directory : "./" + directory}));
  return {};
}

Outcome<void> Remote::remove(const std::vector<std::string>& names, const std::string& scratch) const {
  if (names.empty()) return {};
  TRY(write_names(names, scratch));
  TRY(rclone(place_, {"delete", "--files-from-raw", scratch, "--", place_}));
  return {};
}

Outcome<void> encrypt(const std::string& file, const std::string& to, const std::string& recipients) {
  // age would repeat it in its error message.
  if (recipients.contains("AGE-SECRET-KEY-"))
    return refuse(kExitConfig, "--encrypt-to: is a private key; specify the public one");
  std::vector<std::string> words = {"age", "--encrypt", "--output=" + to};
  std::istringstream list(recipients);
  for (std::string one; std::getline(list, one, ',');) {
    const bool is_key =
        (one.starts_with("age1") || one.starts_with("ssh-")) && ::access(one.c_str(), F_OK) != 0;
    words.push_back((is_key ? "--recipient=" : "--recipients-file=") + one);
  }
  words.insert(words.end(), {"--", file});
  TRY_ASSIGN(const FinishedProgram done, run_installed(words));
  if (done.exit_code != 0) return refuse(kExitConfig, "--encrypt-to: " + done.error);
  return {};
}

Outcome<void> unpack(const std::string& file, const std::string& to, const std::string& identity) {
  if (!file.ends_with(kEncryptedSuffix)) return outcome_of(raft::rename_durably(file, to));
  if (identity.empty())
    return refuse_usage("the backups are encrypted; specify the file with the private key: --identity FILE");
  TRY_ASSIGN(const FinishedProgram done,
             run_installed({"age", "--decrypt", "--identity=" + identity, "--output=" + to, "--", file}));
  ::unlink(file.c_str());
  if (done.exit_code == 0) return {};
  const bool is_key_wrong = done.error.contains("no identity matched") || done.error.contains(identity);
  return refuse(is_key_wrong ? kExitNoPermission : kExitData,
                file.substr(file.rfind('/') + 1) + ": " + done.error);
}

}  // namespace tools::kvsnap
