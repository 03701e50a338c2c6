// The remote copy of a directory of backups. rclone transfers the files, and age encrypts them.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/archive/catalog.h"
#include "tools/common/outcome.h"

namespace tools::kvsnap {

/// What tells a remote from a file in the arguments of a command.
inline constexpr std::string_view kRemotePrefix = "rclone:";

/// All functions fail with kExitUnavailable if rclone fails, and with kExitNotFound if a program is not
/// installed. Thread: any.
class Remote {
 public:
  /// `place` is a path as rclone takes it, with or without kRemotePrefix.
  explicit Remote(std::string_view place);

  [[nodiscard]] const std::string& place() const { return place_; }
  /// The catalog is empty if the place does not exist.
  [[nodiscard]] Outcome<Catalog> list() const;
  /// Uploads a file, and returns its name. Unless `recipients` is empty, it is first encrypted to `scratch`.
  [[nodiscard]] Outcome<std::string> upload(const std::string& file, const std::string& stem,
                                            const std::string& recipients, const std::string& scratch) const;
  /// Copies files, as they are, into a directory.
  [[nodiscard]] Outcome<void> download(const std::vector<std::string>& names,
                                       const std::string& directory) const;
  /// `scratch` is a file that may be overwritten.
  [[nodiscard]] Outcome<void> remove(const std::vector<std::string>& names, const std::string& scratch) const;

 private:
  std::string place_;
};

/// `recipients` are public keys of age, separated by commas, or a file with such keys. Fails with
/// kExitConfig.
Outcome<void> encrypt(const std::string& file, const std::string& to, const std::string& recipients);
/// Renames a downloaded file, and decrypts it if it is encrypted. `identity` is the file with the private
/// key. Exit codes of failures: 64 without one, 77 with a wrong one, 65 if the file is damaged.
Outcome<void> unpack(const std::string& file, const std::string& to, const std::string& identity);

}  // namespace tools::kvsnap
