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

std::uint64_t word_at(const char* bytes) {
  static_assert(std::endian::native == std::endian::little);
  std::uint64_t word = 0;
  std::memcpy(&word, bytes, sizeof word);
  return word;
}

std::uint32_t eight_bytes(std::uint32_t crc, const char* bytes) {
  const std::uint64_t word = word_at(bytes) ^ crc;
  std::uint32_t next = 0;
  for (std::size_t i = 0; i < 8; ++i) next ^= kTables[7 - i][(word >> (8 * i)) & 0xffU];
  return next;
}

/// A register is a polynomial, with x^0 in its highest bit. crc32c_shift() multiplies it by x.
constexpr std::uint32_t multiply(std::uint32_t a, std::uint32_t b) {
  std::uint32_t product = 0;
  for (; a != 0; a <<= 1U, b = crc32c_shift(b)) product ^= (a >> 31U) * b;
  return product;
}

/// Returns what becomes of a register after so many zeros: its product with x^(8 * bytes).
constexpr std::uint32_t after_zeros(std::uint32_t crc, std::uint64_t bytes) {
  for (std::uint32_t power = 1U << (31U - 8U); bytes != 0; bytes >>= 1U, power = multiply(power, power)) {
    if ((bytes & 1U) != 0) crc = multiply(crc, power);
  }
  return crc;
}

#if defined(__x86_64__)
constexpr std::size_t kLaneBytes = 128;

/// kAfterLane[k][b] is what becomes of a register with b in byte k after kLaneBytes of zeros.
constexpr auto kAfterLane = [] {
  std::array<std::array<std::uint32_t, 256>, 4> tables{};
  for (std::size_t bit = 0; bit < 32; ++bit) {
    const std::uint32_t value = after_zeros(1U << bit, kLaneBytes);
    const std::size_t high = std::size_t{1} << (bit % 8);
    for (std::size_t low = 0; low < high; ++low) tables[bit / 8][high + low] = tables[bit / 8][low] ^ value;
  }
  return tables;
}();

inline std::uint64_t after_lane(std::uint64_t crc) {
  return kAfterLane[0][crc & 0xffU] ^ kAfterLane[1][(crc >> 8U) & 0xffU] ^
         kAfterLane[2][(crc >> 16U) & 0xffU] ^ kAfterLane[3][(crc >> 24U) & 0xffU];
}

/// Uses the instruction that x86 has for this CRC. It takes three cycles, but one can begin in each cycle. So
/// three adjacent lanes are processed at the same time, the later ones from a register of 0. A CRC is linear:
/// the result is their XOR, after each was moved over the bytes that follow it.
__attribute__((target("sse4.2"))) std::uint32_t extend_with_instruction(std::uint32_t crc,
                                                                        std::string_view bytes) {
  std::uint64_t wide = ~crc;
  for (; bytes.size() >= 3 * kLaneBytes; bytes.remove_prefix(3 * kLaneBytes)) {
    std::uint64_t second = 0;
    std::uint64_t third = 0;
    for (const char* at = bytes.data(); at != bytes.data() + kLaneBytes; at += 8) {
      wide = __builtin_ia32_crc32di(wide, word_at(at));
      second = __builtin_ia32_crc32di(second, word_at(at + kLaneBytes));
      third = __builtin_ia32_crc32di(third, word_at(at + 2 * kLaneBytes));
    }
    wide = after_lane(after_lane(wide) ^ second) ^ third;
  }
  for (; bytes.size() >= 8; bytes.remove_prefix(8))
    wide = __builtin_ia32_crc32di(wide, word_at(bytes.data()));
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

std::uint32_t crc32c_combine(std::uint32_t first, std::uint32_t second, std::uint64_t second_bytes) {
  return after_zeros(first, second_bytes) ^ second;
}

std::uint32_t mask_crc(std::uint32_t crc) {
  return std::rotr(crc, 15) + 0xa282ead8U;
}

std::uint32_t unmask_crc(std::uint32_t stored) {
  return std::rotl(stored - 0xa282ead8U, 15);
}

}  // namespace raft
