// Makes a backup when an archive cannot be restored without a new one: at first, after a gap, after a
// restore, and when files have been deleted.
#pragma once

#include <chrono>
#include <cstdint>
#include <future>
#include <set>
#include <string>

#include "tools/common/cli/outcome.h"

namespace tools::kvwal {

struct ArchivePlaces {
  std::string data_dir;
  std::string archive;
  std::uint64_t cluster = 0;
};

/// Runs kvsnap backup, unless there is a backup from which the archive continues to entry `last`.
Outcome<void> ensure_base_backup(const ArchivePlaces& places, std::uint64_t last);

/// Does that in the background, so that the archiver goes on. Thread: one.
class BaseBackups {
 public:
  explicit BaseBackups(ArchivePlaces places) : places_(std::move(places)) {}

  /// `last` is the newest archived entry, and `gaps` the number of gaps so far. Returns whether the newest
  /// entries are known to be restorable.
  bool poll(std::uint64_t last, std::size_t gaps);

 private:
  const ArchivePlaces places_;
  std::future<Outcome<void>> running_;
  std::chrono::steady_clock::time_point next_check_;
  std::chrono::seconds retry_delay_{1};
  std::size_t gaps_ = 0;         // when the last check began
  std::set<std::string> files_;  // if one of them is deleted, the archive is checked again
  bool has_base_ = false;
};

}  // namespace tools::kvwal
