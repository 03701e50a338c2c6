// The headers grpc-timeout, grpc-message and grpc-status, and the status of a call that ends without one.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/export.h"
#include "libkv/rpc/status.h"

namespace kv::rpc {

/// Larger timeouts are reduced to this one, so that now + timeout does not overflow.
constexpr std::chrono::hours kTimeoutMax{24 * 365 * 10};

/// Parses one to eight digits and a unit (H, M, S, m, u or n). Returns nothing if the text is malformed.
KV_EXPORT std::optional<std::chrono::nanoseconds> parse_timeout(std::string_view text);

/// Formats a timeout with the finest unit, from milliseconds on, for which eight digits suffice. Negative
/// timeouts become zero.
std::string format_timeout(std::chrono::milliseconds timeout);

/// Encodes '%' and all bytes outside 0x20..0x7E as %XX (gRPC over HTTP/2, "Status-Message").
std::string percent_encode(std::string_view text);

/// Decodes escapes. Invalid ones are copied unchanged, so that an error text is never lost.
std::string percent_decode(std::string_view text);

/// The status for an HTTP response without grpc-status (gRPC, "HTTP to gRPC Status Code Mapping").
Status status_of_http(std::string_view http_status);

/// The status for a stream that was reset with an HTTP/2 error code (gRPC over HTTP/2, "Errors").
Status status_of_reset(std::uint32_t h2_error);

/// Parses the value of grpc-status; kUnknown if it is not a valid code.
Code parse_code(std::string_view text);

}  // namespace kv::rpc
