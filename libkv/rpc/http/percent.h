// The encoding of grpc-message: UTF-8 with percent escapes (gRPC over HTTP/2, "Status-Message").
#pragma once

#include <string>
#include <string_view>

namespace kv::rpc {

/// Encodes '%' and all bytes outside 0x20..0x7E as %XX.
std::string percent_encode(std::string_view text);

/// Decodes escapes. Invalid ones are copied unchanged, so that an error text is never lost.
std::string percent_decode(std::string_view text);

}  // namespace kv::rpc
