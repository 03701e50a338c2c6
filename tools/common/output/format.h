// The output formats of --write-out.
#pragma once

#include <cstdint>
#include <ostream>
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

/// Prints objects as they come: as an array in the format json, as lines in jsonl, and not at all in others.
class JsonList {
 public:
  JsonList(std::ostream& out, Format format) : out_(out), format_(format) {}

  void add(std::string_view object);
  void finish();

 private:
  std::ostream& out_;
  Format format_;
  bool is_empty_ = true;
};

/// In the format json, the items are an array. For people (layout.h), the simple format has a heading too.
void print_list(std::ostream& out, Format format, const std::vector<std::string>& heading,
                const std::vector<ListItem>& items);

}  // namespace tools
