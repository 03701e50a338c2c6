// Determines a call's status if the server has not sent one.
#pragma once

#include <cstdint>
#include <string_view>

#include "libkv/rpc/status.h"

namespace kv::rpc {

/// The status for an HTTP response without grpc-status (gRPC, "HTTP to gRPC Status Code Mapping").
Status status_of_http(std::string_view http_status);

/// The status for a stream that was reset with an HTTP/2 error code (gRPC over HTTP/2, "Errors").
Status status_of_reset(std::uint32_t h2_error);

/// Parses the value of grpc-status; kUnknown if it is not a valid code.
Code parse_code(std::string_view text);

}  // namespace kv::rpc
