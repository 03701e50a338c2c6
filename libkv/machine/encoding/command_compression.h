// Compresses a command once, before it is sent to the members and written to their logs
// (libkv/machine/FORMAT.md#compression).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "libraft/base/result.h"

namespace kv {

/// The command version that compressed commands require.
inline constexpr std::uint32_t kCompressionVersion = 7;

/// Leaves the command as it is unless that pays. It must have a term, which set_term() can still replace.
void compress_command(std::string& command);

/// Returns the kind and the body that the body of a compressed command contains.
raft::Result<std::string> decompress_command(std::string_view body);

}  // namespace kv
