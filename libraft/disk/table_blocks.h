// Reads and verifies a table file of LevelDB that is in memory. Pure functions.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/base/bytes.h"
#include "libraft/base/result.h"
#include "libraft/export.h"

namespace raft {

// A table consists of data blocks, the metaindex block, the index block and the footer. The index has an
// entry for each data block. Each block is followed by its type, which says how it is compressed, and by
// its CRC.
inline constexpr std::size_t kTableFooterBytes = 48;
inline constexpr std::size_t kTrailerBytes = 1 + sizeof(std::uint32_t);

/// The position of a block. Its size does not include the type and the CRC.
struct BlockHandle {
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
};

BlockHandle read_handle(ByteReader& reader);
std::uint32_t stored_crc(std::string_view file, std::size_t end_of_block);
/// Returns a block with its type and CRC, if it is intact.
std::optional<std::string_view> block_at(std::string_view file, const BlockHandle& handle);
/// Whether the bytes are an intact block with its type and CRC, or have the form of a footer, which has no
/// CRC.
bool is_block_or_footer(std::string_view bytes);
/// Calls `visit` for each entry of an intact block, in order. The keys are those that LevelDB uses
/// internally: a key of the database, followed by 8 bytes. Stops at the first entry that is malformed.
void for_each_entry(std::string_view block,
                    const std::function<void(std::string_view key, std::string_view value)>& visit);

/// Verifies every byte of a table, without decompressing its rows. `path` is for errors.
RAFT_EXPORT Result<void> verify_table(std::string_view file, const std::string& path);
/// Verifies a table, and passes its rows to `visit`. A deletion counts as damage.
RAFT_EXPORT Result<void> for_each_table_row(
    std::string_view file, const std::string& path,
    const std::function<Result<void>(std::string_view key, std::string_view value)>& visit);

}  // namespace raft
