// The checksums of the files that an uploader has sent (libkv/backup/FORMAT.md#a-directory-of-backups). With
// them, a test finds damage on the remote without the private key.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "tools/common/cli/outcome.h"

namespace tools {

class SentChecksums {
 public:
  /// Notes in the work directory that `file` is about to be stored as `name`. Thread: any.
  static Outcome<void> add(const std::string& work, const std::string& name, const std::string& file);

  explicit SentChecksums(const std::string& work);
  [[nodiscard]] bool knows(const std::string& name) const;
  [[nodiscard]] bool matches(const std::string& name, const std::string& file) const;

 private:
  /// By the checksum of the name. Each attempt encrypts a file differently, and any of them may have arrived.
  std::map<std::uint64_t, std::set<std::uint64_t>> sent_;
};

}  // namespace tools
