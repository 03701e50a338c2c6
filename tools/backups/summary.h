// Reads a complete snapshot and returns a summary.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/auth/auth_rows.h"
#include "libkv/machine/member_info.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/result.h"
#include "tools/backups/input.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// The summary of a complete snapshot.
struct SnapshotSummary {
  kv::SnapshotHeader header;
  kv::SnapshotTotals totals;
  kv::EndMark mark;
  std::vector<kv::MemberInfo> members;
  kv::AuthState auth;
  std::uint64_t users = 0;
  std::uint64_t roles = 0;
  std::uint64_t bytes = 0;
};

struct RowVisitor {
  std::function<raft::Result<void>(const kv::SnapshotHeader&)> header;
  std::function<raft::Result<void>(std::string_view key, std::string_view value)> row;
  std::string activity = "reading";  ///< for the progress
};

/// Reads the whole snapshot and verifies all checksums. `visit` receives the rows while they are read, before
/// it is known whether the snapshot is complete. Shows the progress if standard error is a terminal.
Outcome<SnapshotSummary> read_summary(Input& input, const RowVisitor& visit = {});

}  // namespace tools
