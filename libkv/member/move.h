// A member takes the place of a member of etcd, in the same data directory (README.md).
#pragma once

#include <stop_token>

#include "libkv/member/member.h"

namespace kv::member {

enum class DataCheck : std::uint8_t { kPassed, kTooBusy };

/// Checks the data directory of etcd, and orders the move. If etcd is stopped, converts its data at once;
/// otherwise the next start of the member does. Does nothing if the data is converted already. After an
/// error, etcd can continue. Errors: kNotFound (no data of etcd), kMismatch (of another member, or of a
/// learner), kCorruption, and those of the disk.
KV_EXPORT raft::Result<DataCheck> order_move(const Config& config);

/// For a directory in which a move was ordered. Converts the data, waits until a majority of etcd's members
/// have done so, and makes the directory that of a member of their cluster. Continues after an interruption
/// at any point.
raft::Result<void> finish_move(const Config& config, const raft::LogSink& log, const StartProgress& progress,
                               const std::stop_token& stop);

}  // namespace kv::member
