// Makes the values that Kubernetes stores in protobuf's binary format readable, for the option --decode.
//
// Type and metadata of an object have their names. Other fields have their numbers, because the schemas are
// not known here, and whether they are texts or messages is a guess.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "tools/common/cli/options.h"
#include "tools/common/output/format.h"

namespace tools {

inline constexpr std::array kDecodeOption = {
    OptionSpec{.name = "decode", .help = "show Kubernetes' binary values as YAML, or as JSON"}};

/// Returns the object as YAML, without a newline at the end, or nothing if `value` is not one. Of an
/// encrypted object, returns the provider. Messages that are nested more than 32 levels deep, or follow the
/// first 100,000 fields, are not decoded.
std::optional<std::string> kubernetes_yaml(std::string_view value);

/// Like kubernetes_yaml(), as one line of JSON.
std::optional<std::string> kubernetes_json(std::string_view value);

/// If `value` is an object of Kubernetes, writes it as the member `name` of a JSON object.
void write_decoded(JsonWriter& json, std::string_view value, std::string_view name = "decoded");

}  // namespace tools
