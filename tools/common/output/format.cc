#include "tools/common/output/format.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace tools {
namespace {

constexpr auto kFormatNames = std::to_array<std::pair<Format, std::string_view>>({
    {Format::kSimple, "simple"},
    {Format::kTable, "table"},
    {Format::kJson, "json"},
    {Format::kJsonl, "jsonl"},
    {Format::kRaw, "raw"},
    {Format::kFields, "fields"},
});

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
  return refuse_usage(
      std::string(command) +
      (supported.size() == 1 ? " supports only the output format " : " supports the output formats ") +
      names);
}

}  // namespace tools
