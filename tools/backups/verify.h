// Verifies a snapshot, including the history in it.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "libkv/mvcc/rows/recover.h"
#include "tools/backups/input.h"
#include "tools/backups/summary.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// Verifies the records of a snapshot as a member does when it opens its state.
class HistoryVerifier {
 public:
  /// Reads all of `input`. Fails with kExitData at the first damage, which the message names.
  Outcome<SnapshotSummary> verify(Input& input);

  /// The versions of all keys, after verify().
  [[nodiscard]] kv::IndexView keys() const { return index_.view(); }
  /// The time of the newest revision, after verify(); 0 if it has none.
  [[nodiscard]] std::uint64_t newest_time() const { return newest_time_; }

 private:
  raft::Result<void> finish(const SnapshotSummary& found);

  kv::NodePool pool_;
  kv::KeyIndex index_{pool_};
  std::optional<kv::Recovery> recovery_;
  std::uint64_t newest_time_ = 0;
};

}  // namespace tools
