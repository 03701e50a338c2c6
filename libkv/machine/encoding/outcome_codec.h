// Encodes outcomes, which are stored for retries of writes in sessions (libkv/mvcc/FORMAT.md, "session").
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "libkv/machine/outcome.h"
#include "libraft/base/result.h"

namespace kv {

/// Encodes the outcome of an operation for which is_allowed_in_session() is true. If it is larger than
/// `bytes_max`, the error kResultTooLarge is encoded instead, which retries receive.
std::string encode_outcome(const Outcome& outcome, std::size_t bytes_max);

/// Fails with kCorruption.
raft::Result<Outcome> decode_outcome(std::string_view bytes);

/// Adds the user who made the write to an encoded outcome.
std::string add_user(const std::string& user, const std::string& outcome);
/// Removes the user from `bytes` and returns it. Returns an empty text if there is none.
std::string take_user(std::string_view& bytes);

}  // namespace kv
