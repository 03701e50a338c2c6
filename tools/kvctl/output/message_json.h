// Converts messages of the API to JSON, exactly as Go's encoding/json does for etcd's structs.
#pragma once

#include <google/protobuf/message.h>

#include <string>

#include "tools/common/json_writer.h"

namespace tools::kvctl {

/// Writes the fields in the order and with the names of the .proto file, and omits fields without a value.
/// Bytes are written in base64, 64-bit integers and enums as numbers, and IDs as by JsonWriter::id. A oneof
/// is written as a nested object, as in Go.
void write_json(JsonWriter& json, const google::protobuf::Message& message);

/// `hex_ids`: see JsonWriter.
std::string to_json(const google::protobuf::Message& message, bool hex_ids);

}  // namespace tools::kvctl
