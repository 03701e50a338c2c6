// Reads what is intact in a damaged table file of LevelDB. Pure functions.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

namespace raft {

/// Returns the data blocks of the table `file` whose checksums are correct, each with its type and checksum,
/// in the order of the file. If the index of the table is damaged, the blocks up to the first damaged one are
/// found; otherwise all of them, also if a part of the file is missing.
std::vector<std::string_view> intact_blocks(std::string_view file);

/// Calls `visit` for each entry of such a block, in order. The keys are those that LevelDB uses internally: a
/// key of the database, followed by 8 bytes. Stops at the first entry that is malformed.
void for_each_entry(std::string_view block,
                    const std::function<void(std::string_view key, std::string_view value)>& visit);

}  // namespace raft
