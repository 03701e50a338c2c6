#include "tools/common/keys/key_usage.h"

#include <vector>

#include "libraft/base/text.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

/// Of the name of a directory, without the prefix.
constexpr std::size_t kDirectoryBytesMax = 4096;

}  // namespace

Outcome<std::string> prefix_argument(const ParsedOptions& parsed, std::size_t position) {
  const bool has_argument = position < parsed.arguments().size();
  if (!parsed.is_set("prefix")) return has_argument ? parsed.arguments()[position] : "";
  if (has_argument != parsed.is_on("prefix")) return refuse_usage("--prefix needs exactly one PREFIX");
  return has_argument ? parsed.arguments()[position] : parsed.text("prefix");
}

void KeyUsage::add(std::string_view key, std::uint64_t value_bytes, std::int64_t changes) {
  if (options_.largest != 0) {
    const Directory one{key.size() + value_bytes, 1, static_cast<std::uint64_t>(changes)};
    largest_.emplace(one.bytes, std::pair(std::string(key), one));
    if (largest_.size() > options_.largest) largest_.erase(std::prev(largest_.end()));
    return;
  }
  const auto count = [&](std::string_view name) {
    auto found = directories_.find(name);
    if (found == directories_.end()) found = directories_.emplace(std::string(name), Directory()).first;
    found->second.bytes += key.size() + value_bytes;
    ++found->second.keys;
    found->second.changes += static_cast<std::uint64_t>(changes);
  };
  std::size_t end = options_.prefix.size();
  count(key.substr(0, end));
  for (std::uint64_t level = 1; options_.depth == 0 || level <= options_.depth; ++level) {
    const auto delimiter = key.find(options_.delimiter, end);
    if (delimiter == std::string_view::npos) return;
    end = delimiter + options_.delimiter.size();
    if (level > kLevelsMax || end - options_.prefix.size() > kDirectoryBytesMax) {
      is_cut_ = true;
      return;
    }
    count(key.substr(0, end));
  }
}

std::string KeyUsage::notice() const {
  if (!is_cut_) return "";
  return "directories below level " + std::to_string(kLevelsMax) + ", or with names of more than " +
         std::to_string(kDirectoryBytesMax) +
         " bytes, are not listed; their keys count for those above them\n";
}

Outcome<void> KeyUsage::print(std::ostream& out, std::string_view command, Format format) const {
  TRY(require_format(command, format, {Format::kSimple, Format::kTable, Format::kJson, Format::kJsonl}));
  std::vector<ListItem> items;
  const auto add_item = [&](const std::string& name, const Directory& directory) {
    JsonWriter json;
    json.begin_object().member("name", name).key("bytes").unsigned_number(directory.bytes);
    json.key("keys").unsigned_number(directory.keys).key("changes").unsigned_number(directory.changes);
    items.push_back(
        {.cells = {is_for_people(out) ? format_bytes(directory.bytes) : std::to_string(directory.bytes),
                   std::to_string(directory.keys), std::to_string(directory.changes),
                   name.empty() ? "." : utf8_name_for(out, name)},
         .json = json.end_object().take()});
  };
  for (const auto& [name, directory] : directories_) add_item(name, directory);
  for (const auto& [bytes, key] : largest_) add_item(key.first, key.second);
  const std::vector<std::string> heading{is_for_people(out) ? "size" : "bytes", "keys", "changes", "name"};
  if (format == Format::kSimple && is_for_people(out)) {
    std::vector<std::vector<std::string>> rows;
    rows.reserve(items.size());
    for (ListItem& item : items) rows.push_back(std::move(item.cells));
    if (!rows.empty()) out << draw_columns(heading, rows);
  } else if (format == Format::kSimple) {
    for (const ListItem& item : items) out << raft::joined(item.cells, "\t") << '\n';
  } else {
    print_list(out, format, heading, items);
  }
  return {};
}

}  // namespace tools
