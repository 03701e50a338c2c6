// Formats tables in ASCII, as etcdctl does.
#pragma once

#include <string>
#include <vector>

namespace tools {

/// Column titles are centred and in upper case, cells are escaped and aligned to the right. Every row must
/// have as many cells as `heading`.
std::string draw_table(const std::vector<std::string>& heading,
                       const std::vector<std::vector<std::string>>& rows);

}  // namespace tools
