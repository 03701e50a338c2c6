// Metadata of gRPC calls: the headers that are not defined by HTTP or gRPC.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/export.h"

namespace kv::rpc {

/// Names are in lower case, in the order of the headers. Values are raw bytes; those of names that end in
/// "-bin" are transmitted in base64.
using Metadata = std::vector<std::pair<std::string, std::string>>;

/// Returns the first value with this name.
KV_EXPORT std::optional<std::string_view> find(const Metadata& metadata, std::string_view name);

}  // namespace kv::rpc
