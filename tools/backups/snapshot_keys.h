// The keys of a snapshot in ascending order, for all commands that print, compare or restore them.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "libkv/snapshot/live_keys.h"
#include "libraft/base/result.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/files/spool.h"
#include "tools/common/keys/key_diff.h"

namespace tools {

/// A snapshot is in the order of revisions, is compressed in blocks, and may come from a pipe. So it is read
/// once, into an index of the keys in memory. Values beyond a few megabytes wait in a temporary file, from
/// which they are fetched one at a time. Not thread-safe.
class SnapshotKeys {
 public:
  using TakeRow = std::function<raft::Result<void>(std::string_view key, std::string_view value)>;

  /// `read_rows` must pass all rows of a snapshot to its argument. Its failure is the result.
  static Outcome<SnapshotKeys> collect(kv::LiveKeyOptions options,
                                       const std::function<Outcome<void>(const TakeRow&)>& read_rows);

  [[nodiscard]] const kv::LiveKeyMap& index() const { return index_; }
  /// Returns the value of an item of index(). Fails with kExitIo.
  [[nodiscard]] Outcome<std::string> value_of(const kv::LiveKey& live) const;
  /// Returns the keys without their first `prefix_bytes` bytes, and with their values.
  [[nodiscard]] KeySequence sequence(std::size_t prefix_bytes = 0) &&;

 private:
  kv::LiveKeyMap index_;
  std::shared_ptr<Spool> values_ = std::make_shared<Spool>(0);  // shared, as a KeySequence must be copyable
};

}  // namespace tools
