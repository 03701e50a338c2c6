// The output formats of --write-out.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "tools/common/cli/outcome.h"

namespace tools {

enum class Format : std::uint8_t { kSimple, kJson, kJsonl, kRaw, kFields, kTable };

/// `name` must be the name of a format.
Format parse_format(std::string_view name);

/// Fails with kExitUsage unless `format` is one of `supported`. `command` is named in the message, e.g.
/// "kvctl du".
Outcome<void> require_format(std::string_view command, Format format, const std::vector<Format>& supported);

}  // namespace tools
