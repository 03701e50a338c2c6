// The header grpc-timeout: one to eight digits and a unit (H, M, S, m, u or n).
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace kv::rpc {

/// Larger timeouts are reduced to this one, so that now + timeout does not overflow.
constexpr std::chrono::hours kTimeoutMax{24 * 365 * 10};

/// Returns nothing if the text is malformed.
std::optional<std::chrono::nanoseconds> parse_timeout(std::string_view text);

/// Formats a timeout with the finest unit, from milliseconds on, for which eight digits suffice. Negative
/// timeouts become zero.
std::string format_timeout(std::chrono::milliseconds timeout);

}  // namespace kv::rpc
