// CRC-32C (Castagnoli), the checksum in LevelDB's log files.
#pragma once

#include <cstdint>
#include <string_view>

#include "libraft/export.h"

namespace raft {

RAFT_EXPORT std::uint32_t crc32c(std::string_view bytes);
/// Returns the CRC of some data followed by `bytes`. `crc` is the CRC of that data.
RAFT_EXPORT std::uint32_t crc32c_extend(std::uint32_t crc, std::string_view bytes);
/// Returns the CRC of two pieces of data, one after the other, from their CRCs and the size of the second.
RAFT_EXPORT std::uint32_t crc32c_combine(std::uint32_t first, std::uint32_t second,
                                         std::uint64_t second_bytes);
/// crc32c_extend() for processors without an instruction for it.
std::uint32_t crc32c_with_tables(std::uint32_t crc, std::string_view bytes);
/// `difference` is the XOR of two CRC registers. Returns their difference after one more bit, the same for
/// both, was processed.
constexpr std::uint32_t crc32c_shift(std::uint32_t difference) {
  return (difference >> 1U) ^ ((difference & 1U) != 0 ? 0x82f63b78U : 0U);
}
/// LevelDB stores CRCs in a masked form (rotated, with a constant added), because the CRC of data that
/// contains CRCs is weak.
std::uint32_t mask_crc(std::uint32_t crc);
std::uint32_t unmask_crc(std::uint32_t stored);

}  // namespace raft
