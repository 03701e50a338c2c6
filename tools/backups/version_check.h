// Verifies the versions of all keys in a history, with a fixed amount of memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "libkv/mvcc/rows/record.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// Finds what a member finds with its key index: records that do not follow the previous version of their
/// key, and the number of keys that exist at the end.
///
/// Only the records of one key have to be seen in order. So the first `keys_max` keys are tracked in memory,
/// by a hash of 128 bits. The records of all others wait in a temporary file, divided into partitions by that
/// hash, and each partition is then checked in the same way. Not thread-safe.
class VersionCheck {
 public:
  static constexpr std::size_t kKeysMax = 100'000;

  struct Findings {
    std::uint64_t live_keys = 0;
    std::optional<kv::Revision> first_wrong;  ///< the oldest record that does not follow
  };

  /// Up to the revision `compacted`, earlier versions may be missing.
  explicit VersionCheck(std::int64_t compacted, std::size_t keys_max = kKeysMax);
  ~VersionCheck();

  /// Records must be added in the order of their revisions.
  void add(const kv::Revision& revision, const kv::Record& record);
  /// Called once, after the last record. Fails with kExitIo.
  [[nodiscard]] Outcome<Findings> finish();

 private:
  class Pass;

  const std::unique_ptr<Pass> pass_;
};

}  // namespace tools
