#include "libraft/disk/file_names.h"

#include <algorithm>

#include "libraft/base/units.h"

namespace raft {

std::optional<std::uint64_t> file_number(std::string_view name, std::string_view prefix,
                                         std::string_view suffix) {
  if (!name.starts_with(prefix) || !name.ends_with(suffix) || name.size() <= prefix.size() + suffix.size()) {
    return std::nullopt;
  }
  return parse_number<std::uint64_t>(name.substr(prefix.size(), name.size() - prefix.size() - suffix.size()));
}

std::string numbered_name(std::string_view prefix, std::uint64_t number, std::string_view suffix) {
  constexpr std::size_t kDigits = 6;
  const std::string digits = std::to_string(number);
  std::string name(prefix);
  return name.append(kDigits - std::min(kDigits, digits.size()), '0').append(digits).append(suffix);
}

namespace {

bool is_in_numbered_directory(std::string_view path, std::string_view prefix) {
  const std::string_view directory = path.substr(0, path.rfind('/'));
  return file_number(directory.substr(directory.rfind('/') + 1), prefix, "").has_value();
}

}  // namespace

bool is_segment_log(std::string_view path) {
  return path.ends_with(".log") && is_in_numbered_directory(path, kSegmentPrefix);
}

bool is_cached_log(std::string_view path) {
  return path.ends_with(".log") && is_in_numbered_directory(path, kGenerationPrefix);
}

bool names_cached_logs(std::string_view path) {
  return path.substr(path.rfind('/') + 1).starts_with("MANIFEST-") &&
         is_in_numbered_directory(path, kGenerationPrefix);
}

bool is_listed_elsewhere(std::string_view path) {
  return is_in_numbered_directory(path, kSegmentPrefix) || is_in_numbered_directory(path, kGenerationPrefix);
}

bool is_cache(std::string_view path) {
  return is_cached_log(path) || path.ends_with(kNewIndexName);
}

}  // namespace raft
