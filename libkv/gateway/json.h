// Converts messages of the API to and from JSON in the format of etcd's gateway (ETCD_API.md#json-gateway).
//
// protobuf's own conversion (google/protobuf/util/json_util.h, version 3.21) cannot replace this:
// - Its errors have other texts. Clients get those of Go's encoding/json.
// - It accepts what etcd refuses: strings as booleans, unquoted names. If it ignores unknown fields, as it
//   must, it also ignores unknown names of enums.
// - It refuses what etcd accepts: null as a request, bytes as an array of numbers, several values in a body.
// - It cannot write the response to a transaction with more than 32 nested levels. kvd allows 256.
#pragma once

#include <google/protobuf/message.h>

#include <boost/json/value.hpp>
#include <cstddef>
#include <expected>
#include <string>

#include "libkv/json/message.h"

namespace kv::gateway {

/// Maximum nesting of JSON values. Each nested transaction takes three levels.
inline constexpr std::size_t kJsonDepthMax = 1024;

/// An error message.
using JsonError = std::string;

inline std::string to_json(const google::protobuf::Message& message) {
  JsonWriter json(JsonEscapes::kGo);
  write_json(json, message, JsonDialect::kGateway);
  return json.take();
}

/// Reads fields with their names in the .proto file or in lowerCamelCase. Unknown fields are ignored, and
/// null means the default value. Numbers may be strings, and enums may be names or numbers.
std::expected<void, JsonError> from_json(const boost::json::value& json, google::protobuf::Message& message);

}  // namespace kv::gateway
