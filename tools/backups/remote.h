// The remote copy of a directory of backups. rclone transfers the files, and age encrypts them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/backup/catalog.h"
#include "tools/backups/place.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// The public keys to which files are encrypted.
class Recipients {
 public:
  /// `list` has keys of age and files with such keys, separated by commas. If it is empty or `none`,
  /// there are no keys. Fails with kExitConfig.
  static Outcome<Recipients> read(const std::string& list);

  [[nodiscard]] bool encrypts() const { return !keys_.empty(); }
  /// For the names of the files. It does not depend on the order of the keys.
  [[nodiscard]] kv::backup::KeyId id() const;
  /// Fails with kExitConfig, or with kExitIo if the keys are not the reason.
  [[nodiscard]] Outcome<void> encrypt(const std::string& file, const std::string& to) const;
  /// Fails with kExitConfig if age does not accept the keys.
  [[nodiscard]] Outcome<void> try_keys() const;

 private:
  std::string keys_;  // one in each line, sorted
};

/// The private key. It is read when it is first needed, so a passphrase is asked for once. Thread: one.
class PrivateKey {
 public:
  explicit PrivateKey(std::string path) : path_(std::move(path)) {}

  /// Renames a downloaded file, and decrypts it if it is encrypted. Exit codes of failures: 64 without a key,
  /// 77 with a wrong one, 65 if the file is damaged, 74 if it cannot be written.
  [[nodiscard]] Outcome<void> unpack(const std::string& file, const std::string& to);
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  const std::string path_;
  std::optional<Outcome<std::string>> text_;
};

/// All functions fail with kExitUnavailable if rclone fails, and with kExitNotFound if a program is not
/// installed. Thread: any.
class Remote {
 public:
  /// `place` is a path as rclone takes it, with or without kRemotePrefix.
  explicit Remote(std::string_view place);

  [[nodiscard]] const std::string& place() const { return place_; }
  /// The catalog is empty if only the folder does not exist. Fails with kExitNoInput if the bucket does not.
  [[nodiscard]] Outcome<kv::backup::Catalog> list() const;
  /// Whether all these files exist now, and are complete.
  [[nodiscard]] Outcome<bool> has_all(const std::vector<std::string>& names) const;
  /// Receives the name and the file that is about to be stored under it.
  using BeforeSending = std::function<Outcome<void>(const std::string& name, const std::string& file)>;
  /// Uploads a file, and returns its name. It is first encrypted to `scratch`.
  [[nodiscard]] Outcome<std::string> upload(const std::string& file, const std::string& stem,
                                            const Recipients& recipients, const std::string& scratch,
                                            const BeforeSending& before = {}) const;
  /// Copies files, as they are, into a directory. Those that do not exist are left out.
  [[nodiscard]] Outcome<void> download(const std::vector<std::string>& names,
                                       const std::string& directory) const;
  [[nodiscard]] Outcome<void> remove(const std::vector<std::string>& names) const;

 private:
  [[nodiscard]] Outcome<void> check_bucket() const;
  /// `names` are the only files to which the command applies, unless there are none. A listing fails with
  /// kExitNoInput if its directory does not exist.
  [[nodiscard]] Outcome<std::string> rclone(const std::vector<std::string>& arguments,
                                            const std::vector<std::string>& names = {}) const;

  std::string place_;
  std::uint64_t writer_;  // on SFTP, the uploads of two members to one name would be mixed
};

/// Returns an error whose text is --encrypt-to and `rest`.
inline std::unexpected<Failure> refuse_recipients(const std::string& rest) {
  constexpr std::string_view kOption = "--encrypt-to";
  return refuse(Failure{.exit = kExitConfig, .text = std::string(kOption) + rest, .option = kOption});
}

}  // namespace tools
