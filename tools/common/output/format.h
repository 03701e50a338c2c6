// The output formats of --write-out.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/json/writer.h"
#include "tools/common/cli/outcome.h"

namespace tools {

using kv::JsonEscapes;
using kv::JsonWriter;

enum class Format : std::uint8_t { kSimple, kJson, kJsonl, kRaw, kFields, kTable, kProtobuf };

/// `name` must be the name of a format.
Format parse_format(std::string_view name);

/// Fails with kExitUsage unless `format` is one of `supported`. `command` is named in the message, e.g.
/// "kvctl du".
Outcome<void> require_format(std::string_view command, Format format, const std::vector<Format>& supported);

/// Formats a table in ASCII, as etcdctl does. Column titles are centred and in upper case, cells are escaped
/// and aligned to the right. Every row must have as many cells as `heading`.
std::string draw_table(const std::vector<std::string>& heading,
                       const std::vector<std::vector<std::string>>& rows);

/// An item of a list, in each of the formats.
struct ListItem {
  std::vector<std::string> cells;  ///< a row of the table; in the simple format, separated by commas
  std::string json;
  std::string fields;
};

/// In the format json, the items are an array.
void print_list(std::ostream& out, Format format, const std::vector<std::string>& heading,
                const std::vector<ListItem>& items);

}  // namespace tools
