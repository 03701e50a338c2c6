// The checksums of the files that an uploader has sent (libkv/backup/FORMAT.md#a-directory-of-backups). With
// them, a test finds damage on the remote without the private key.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "tools/common/cli/outcome.h"

namespace tools {

class SentChecksums {
 public:
  /// Notes in the work directory that `file` is about to be stored as `name`. Thread: any.
  static Outcome<void> add(const std::string& work, const std::string& name, const std::string& file);

  explicit SentChecksums(const std::string& work);
  /// Returns nothing if no file with this name was sent from here.
  [[nodiscard]] std::optional<bool> matches(const std::string& name, const std::string& file) const;

 private:
  /// By the checksum of the name. Each attempt encrypts a file differently, and any of them may have arrived.
  std::map<std::uint64_t, std::set<std::uint64_t>> sent_;
};

}  // namespace tools
