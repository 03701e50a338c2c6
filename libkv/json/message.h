// Writes the messages of the API in JSON, in the two forms that etcd has.
#pragma once

#include <google/protobuf/message.h>

#include "libkv/json/writer.h"

namespace kv {

enum class JsonDialect {
  /// As Go's encoding/json writes etcd's structs: 64-bit integers and enums are numbers, IDs are written by
  /// JsonWriter::id(), and a oneof is a nested object.
  kEtcdctl,
  kGateway,  ///< 64-bit integers are strings, and enums are names
};

/// Writes the fields in the order and with the names of the .proto file, without those that have their
/// default value. Bytes are written in base64.
KV_EXPORT void write_json(JsonWriter& json, const google::protobuf::Message& message,
                          JsonDialect dialect = JsonDialect::kEtcdctl);

}  // namespace kv
