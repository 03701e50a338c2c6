// Writes values for the lines `name = value` of kvd.conf.
#pragma once

#include <string>
#include <string_view>

#include "libraft/base/escape.h"

namespace tools {

/// Whether a value without quotes is YAML's word for none.
inline bool is_yaml_null(std::string_view value) {
  return value == "null" || value == "Null" || value == "NULL" || value == "~";
}

/// Returns the text that kvd reads as `value`.
inline std::string setting_text(std::string_view value) {
  const bool is_plain = value.find_first_of(" \"'#&") == std::string_view::npos && !value.starts_with('[') &&
                        !is_yaml_null(value) && raft::printable(value) == value;
  return is_plain ? std::string(value) : raft::quote(value);
}

}  // namespace tools
