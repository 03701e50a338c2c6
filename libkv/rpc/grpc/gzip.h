// The gzip format, for gRPC messages and HTTP pages.
#pragma once

#include <cstddef>
#include <expected>
#include <string>
#include <string_view>

#include "libkv/export.h"

namespace kv::rpc {

enum class GunzipError { kTooLarge, kBroken };

/// Decompresses a single gzip member. Stops as soon as the output exceeds `bytes_max`.
std::expected<std::string, GunzipError> gunzip(std::string_view compressed, std::size_t bytes_max);

/// Compresses less than 4 GiB, at the fastest level.
KV_EXPORT std::string gzip(std::string_view bytes);

}  // namespace kv::rpc
