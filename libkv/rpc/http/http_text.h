// Functions for both versions of HTTP.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "libkv/export.h"
#include "libkv/rpc/server.h"

namespace kv::rpc {

/// The reason phrase of a status, like "Not Found" for 404.
KV_EXPORT std::string_view http_reason(int status);

/// A response with the reason phrase as its body, like those of Go's net/http.
KV_EXPORT HttpResponse plain_response(int status);

/// The time in the format of the Date header (RFC 9110 section 5.6.7): "Thu, 31 Dec 2026 23:59:59 GMT".
std::string format_http_date(std::chrono::sys_seconds time);
/// Returns the current time in this format. Every response has this header.
std::string current_http_date();
/// Returns nothing for any other format.
std::optional<std::chrono::sys_seconds> parse_http_date(std::string_view text);

}  // namespace kv::rpc
