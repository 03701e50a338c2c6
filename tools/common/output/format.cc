#include "tools/common/output/format.h"

#include <algorithm>
#include <array>
#include <utility>

#include "libraft/base/text.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

constexpr auto kFormatNames = std::to_array<std::pair<Format, std::string_view>>({
    {Format::kSimple, "simple"},
    {Format::kTable, "table"},
    {Format::kJson, "json"},
    {Format::kJsonl, "jsonl"},
    {Format::kRaw, "raw"},
    {Format::kFields, "fields"},
    {Format::kProtobuf, "protobuf"},
});

/// A wider cell does not widen its column, so that one very long key does not inflate all rows.
constexpr std::size_t kColumnWidthMax = 1000;

std::string rule(const std::vector<std::size_t>& widths) {
  std::string out = "+";
  for (const std::size_t width : widths) out += std::string(width + 2, '-') + '+';
  return out + '\n';
}

}  // namespace

Format parse_format(std::string_view name) {
  const auto found = std::ranges::find(kFormatNames, name, [](const auto& format) { return format.second; });
  return found == kFormatNames.end() ? Format::kSimple : found->first;
}

Outcome<void> require_format(std::string_view command, Format format, const std::vector<Format>& supported) {
  if (std::ranges::find(supported, format) != supported.end()) return {};
  std::string names;
  std::size_t left = supported.size();
  for (const auto& [known, name] : kFormatNames) {
    if (std::ranges::find(supported, known) == supported.end()) continue;
    names += (names.empty() ? "" : left == 1 ? " and " : ", ") + std::string(name);
    --left;
  }
  return refuse(Failure{
      kExitUsage,
      std::string(command) +
          (supported.size() == 1 ? " supports only the output format " : " supports the output formats ") +
          names,
      EtcdExit::kBadFeature});
}

std::string draw_table(const std::vector<std::string>& heading,
                       const std::vector<std::vector<std::string>>& rows) {
  std::vector<std::size_t> widths;
  widths.reserve(heading.size());
  for (const std::string& name : heading) widths.push_back(width_of(name));
  for (const auto& row : rows) {
    for (std::size_t i = 0; i < widths.size(); ++i)
      widths[i] = std::max(widths[i], std::min(width_of(printable(row[i])), kColumnWidthMax));
  }
  std::string out = rule(widths) + '|';
  for (std::size_t i = 0; i < widths.size(); ++i) {
    const std::size_t space = widths[i] - width_of(heading[i]);
    out += ' ' + std::string(space / 2, ' ') + raft::upper_case(heading[i]) +
           std::string(space - space / 2, ' ') + " |";
  }
  out += '\n' + rule(widths);
  for (const auto& row : rows) {
    out += '|';
    for (std::size_t i = 0; i < widths.size(); ++i) {
      const std::string cell = printable(row[i]);
      out += ' ' + std::string(widths[i] - std::min(widths[i], width_of(cell)), ' ') + cell + " |";
    }
    out += '\n';
  }
  return out + rule(widths);
}

void JsonList::add(std::string_view object) {
  if (format_ == Format::kJsonl) out_ << object << '\n';
  if (format_ == Format::kJson) out_ << (is_empty_ ? "[" : ",\n") << object;
  is_empty_ = false;
}

void JsonList::finish() {
  if (format_ == Format::kJson) out_ << (is_empty_ ? "[]\n" : "]\n");
}

void print_list(std::ostream& out, Format format, const std::vector<std::string>& heading,
                const std::vector<ListItem>& items) {
  std::vector<std::vector<std::string>> rows;
  const std::size_t columns = layout_columns(out);
  for (const ListItem& item : items) {
    if (format == Format::kSimple && columns == 0)
      out << name_for(out, raft::joined(item.cells, ", ")) << '\n';
    if (format == Format::kFields) out << item.fields;
    if (format == Format::kJsonl) out << item.json << '\n';
    if (format == Format::kTable || columns != 0) rows.push_back(item.cells);
  }
  if (format == Format::kSimple && !rows.empty()) out << draw_fitted(heading, rows, columns);
  if (format == Format::kTable) {
    const std::string table = draw_table(heading, rows);
    out << (columns == 0 || fits(table, columns) ? table : draw_fitted(heading, rows, columns));
  }
  if (format == Format::kJson) out << '[' << raft::joined(items, ",", std::mem_fn(&ListItem::json)) << "]\n";
}

}  // namespace tools
