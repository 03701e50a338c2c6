#include "libraft/disk/crc32c.h"

#include <array>
#include <bit>
#include <cstring>

namespace raft {
namespace {

/// tables[k][b] is the effect of byte b on the CRC register if k more bytes follow it. With it, eight bytes
/// are processed at once.
using Tables = std::array<std::array<std::uint32_t, 256>, 8>;

constexpr Tables make_tables() {
  Tables tables{};
  for (std::uint32_t byte = 0; byte < 256; ++byte) {
    std::uint32_t value = byte;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit) value = crc32c_shift(value);
      table[byte] = value;
    }
  }
  return tables;
}

constexpr Tables kTables = make_tables();

std::uint32_t eight_bytes(std::uint32_t crc, const char* bytes) {
  static_assert(std::endian::native == std::endian::little);
  std::uint64_t word = 0;
  std::memcpy(&word, bytes, sizeof word);
  word ^= crc;
  std::uint32_t next = 0;
  for (std::size_t i = 0; i < 8; ++i) next ^= kTables[7 - i][(word >> (8 * i)) & 0xffU];
  return next;
}

#if defined(__x86_64__)
/// Uses the instruction that x86 has for this CRC.
__attribute__((target("sse4.2"))) std::uint32_t extend_with_instruction(std::uint32_t crc,
                                                                        std::string_view bytes) {
  std::uint64_t wide = ~crc;
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
    std::uint64_t word = 0;
    std::memcpy(&word, bytes.data(), sizeof word);
    wide = __builtin_ia32_crc32di(wide, word);
  }
  auto narrow = static_cast<std::uint32_t>(wide);
  for (const char c : bytes) narrow = __builtin_ia32_crc32qi(narrow, static_cast<std::uint8_t>(c));
  return ~narrow;
}
#endif

}  // namespace

std::uint32_t crc32c_with_tables(std::uint32_t crc, std::string_view bytes) {
  crc = ~crc;
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) crc = eight_bytes(crc, bytes.data());
  for (char c : bytes) crc = (crc >> 8U) ^ kTables[0][(crc ^ static_cast<std::uint8_t>(c)) & 0xffU];
  return ~crc;
}

std::uint32_t crc32c(std::string_view bytes) {
  return crc32c_extend(0, bytes);
}

std::uint32_t crc32c_extend(std::uint32_t crc, std::string_view bytes) {
#if defined(__x86_64__)
  static const bool has_instruction = __builtin_cpu_supports("sse4.2") != 0;
  if (has_instruction) return extend_with_instruction(crc, bytes);
#endif
  return crc32c_with_tables(crc, bytes);
}

std::uint32_t mask_crc(std::uint32_t crc) {
  return std::rotr(crc, 15) + 0xa282ead8U;
}

std::uint32_t unmask_crc(std::uint32_t stored) {
  return std::rotl(stored - 0xa282ead8U, 15);
}

}  // namespace raft
