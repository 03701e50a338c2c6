// How the results of sessions are stored (libkv/mvcc/FORMAT.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/table_row.h"
#include "libkv/session/session.h"
#include "libraft/base/result.h"

namespace kv {

/// The stored result of a write.
struct SessionRow {
  SessionId session;
  std::uint64_t sequence = 0;
  std::uint64_t write_index = 0;      ///< index of the entry with the write
  std::uint64_t discarded_up_to = 0;  ///< results up to this sequence number had been discarded at that time
  std::string result;                 ///< encoded by libkv/machine

  bool operator==(const SessionRow&) const = default;
};

std::string session_key(const SessionId& session, std::uint64_t sequence);
TableRow session_row(const SessionRow& row);
/// Returns kCorruption, or kMismatch if the version of the row is unknown.
raft::Result<SessionRow> decode_session(std::string_view key, std::string_view value);

/// Returns the row under kSessionPrefix itself, which contains the horizon: the index of the newest write of
/// all sessions that have been removed.
TableRow session_horizon_row(std::uint64_t horizon);
raft::Result<std::uint64_t> decode_session_horizon(std::string_view value);

}  // namespace kv
