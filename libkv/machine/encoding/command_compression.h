// Compresses a command once, before it is sent to the members and written to their logs
// (libkv/machine/FORMAT.md#compression).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/base/result.h"

namespace kv {

/// The command version that compressed commands require.
inline constexpr std::uint32_t kCompressionVersion = 7;

/// Leaves the command as it is unless that pays. It must have a term, which set_term() can still replace.
void compress_command(std::string& command);

/// Turns the kind and the body of a command into the body of a compressed one, if that pays, and back.
std::optional<std::string> compress_body(std::string_view plain);
raft::Result<std::string> decompress_body(std::string_view body);

}  // namespace kv
