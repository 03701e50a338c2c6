// Reads a complete snapshot: for its summary, to verify its history, or for its keys.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/auth/auth_rows.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/rows/recover.h"
#include "libkv/snapshot/format.h"
#include "libkv/snapshot/live_keys.h"
#include "libkv/snapshot/stream_reader.h"
#include "libraft/base/result.h"
#include "libraft/core/membership.h"
#include "tools/backups/input.h"
#include "tools/backups/snapshot_keys.h"
#include "tools/backups/version_check.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/files/atomic_file.h"

namespace tools {

/// The summary of a complete snapshot.
struct SnapshotSummary {
  kv::SnapshotHeader header;
  kv::SnapshotTotals totals;
  kv::EndMark mark;
  std::vector<raft::MemberInfo> members;
  kv::AuthState auth;
  std::uint64_t users = 0;
  std::uint64_t roles = 0;
  std::uint64_t bytes = 0;
  std::uint64_t newest_time = 0;  ///< of the newest revision, if it has one and the history was verified
};

struct RowVisitor {
  std::function<raft::Result<void>(const kv::SnapshotHeader&)> header;
  std::function<raft::Result<void>(std::string_view key, std::string_view value)> row;
  std::string activity = "reading";  ///< for the progress
  AtomicFile* copy = nullptr;        ///< receives the bytes of the snapshot
};

/// Reads the whole snapshot and verifies all checksums. `visit` receives the rows while they are read, before
/// it is known whether the snapshot is complete. Shows the progress if standard error is a terminal.
Outcome<SnapshotSummary> read_summary(Input& input, const RowVisitor& visit = {});

/// Verifies the records of a snapshot as a member does when it opens its state.
class HistoryVerifier {
 public:
  /// Needs the same memory for any number of keys.
  HistoryVerifier() = default;
  /// Also adds the versions of all keys to `index`, which is not owned.
  explicit HistoryVerifier(kv::KeyIndex& index) : index_(&index) {}

  /// Reads all of `input`. Fails with kExitData at the first damage, which the message names. With a
  /// `copy`, writes the snapshot to it, and ignores damage that does not affect it (Input::verify_rest()).
  /// `take_history`, if given, receives the records and end marks.
  Outcome<SnapshotSummary> verify(Input& input, AtomicFile* copy = nullptr,
                                  const SnapshotKeys::TakeRow& take_history = {});

  /// The steps of verify(), for a caller that reads the snapshot itself. finish() follows the last row. Its
  /// outer failure is that of a temporary file, and the inner one is damage.
  [[nodiscard]] kv::StreamVisitor visitor(const SnapshotKeys::TakeRow& take_history = {});
  Outcome<raft::Result<kv::StoreMetadata>> finish(const kv::SnapshotHeader& header);

 private:
  kv::KeyIndex* const index_ = nullptr;
  std::optional<VersionCheck> versions_;  // without an index
  std::optional<kv::Recovery> recovery_;
};

/// Does that for what open_input() opens.
Outcome<SnapshotSummary> verify_path(const std::string& path);

/// Reads all of `input`, and returns the keys at `revision`, or the current ones if that is 0. Fails with
/// kExitLimit if the history does not contain the revision. If this succeeds, the snapshot is complete.
Outcome<SnapshotKeys> read_keys_at(Input& input, std::int64_t revision, kv::LiveKeyOptions options);

/// The same for one key in the data directory of a member, without reading the other records if it has a
/// saved index. `log` is as for open_input(). Returns nothing after any failure; the other functions then
/// tell why.
std::optional<SnapshotKeys> look_up_in_directory(const std::string& directory, const std::string& log,
                                                 const std::string& key, std::int64_t revision);

/// Fails with kLimit if `revision` cannot be read from a snapshot with this header.
raft::Result<void> check_revision(const kv::SnapshotHeader& header, std::int64_t revision);

}  // namespace tools
