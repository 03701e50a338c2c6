// The records of LevelDB's log files. Each one is a batch of changes, as it is passed to DB::Write.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

namespace raft {

/// `value` is not set if the batch deletes the key.
using ChangeVisitor = std::function<void(std::string_view key, std::optional<std::string_view> value)>;

/// Passes the changes of a batch to `visit`, in order. Returns false if the record is not a valid batch; the
/// changes before the invalid place have then been visited.
bool read_write_batch(std::string_view record, const ChangeVisitor& visit);

/// Returns the sequence number that follows the changes of a batch. LevelDB numbers all changes of a
/// database.
std::uint64_t next_sequence_of(std::string_view record);

}  // namespace raft
