#include "libraft/base/base64.h"

#include <array>
#include <cstring>
#include <utility>

namespace raft {
namespace {

constexpr std::string_view kLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::string_view kUrlLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
constexpr std::uint32_t kInvalidCharacter = 64;

constexpr std::array<std::uint8_t, 256> values_of(std::string_view letters) {
  std::array<std::uint8_t, 256> values{};
  values.fill(kInvalidCharacter);
  for (std::size_t i = 0; i < letters.size(); ++i) {
    values[static_cast<unsigned char>(letters[i])] = static_cast<std::uint8_t>(i);
  }
  return values;
}

constexpr auto kValues = values_of(kLetters);
constexpr auto kUrlValues = values_of(kUrlLetters);
constexpr auto kValuesOfBoth = [] {
  auto values = kValues;
  for (const char letter : {'-', '_'}) values[letter] = kUrlValues[letter];
  return values;
}();

/// The two letters for each value of 12 bits.
using LetterPairs = std::array<std::array<char, 2>, 4096>;

constexpr LetterPairs pairs_of(std::string_view letters) {
  LetterPairs pairs{};
  for (std::size_t i = 0; i < pairs.size(); ++i) pairs[i] = {letters[i / 64], letters[i % 64]};
  return pairs;
}

constexpr LetterPairs kPairs = pairs_of(kLetters);
constexpr LetterPairs kUrlPairs = pairs_of(kUrlLetters);

/// Writes the four letters for three bytes.
void encode_group(const LetterPairs& pairs, const char* from, char* to) {
  const auto byte = [from](int at) { return std::uint32_t{static_cast<unsigned char>(from[at])}; };
  const std::uint32_t bits = byte(0) << 16U | byte(1) << 8U | byte(2);
  std::memcpy(to, pairs[bits >> 12U].data(), 2);
  std::memcpy(to + 2, pairs[bits & 0xfffU].data(), 2);
}

/// The error is the position of the first invalid byte.
std::expected<std::string, std::size_t> decode(std::string_view text,
                                               const std::array<std::uint8_t, 256>& values, bool lenient) {
  std::string out;
  out.reserve(text.size() / 4 * 3 + 2);
  std::uint32_t bits = 0;
  std::size_t letters = 0;  // characters of the current group of four
  std::size_t padding = 0;
  std::size_t group = 0;  // position of the group's first character
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (lenient && (c == '\n' || c == '\r')) continue;
    if (letters == 0) group = i;
    if (c == '=' && letters >= 2 && letters + padding < 4) {
      ++padding;
      continue;
    }
    const std::uint32_t value = values[static_cast<unsigned char>(c)];
    if (padding > 0) return std::unexpected(i - 1);
    if (value == kInvalidCharacter) return std::unexpected(i);
    bits = (bits << 6U) | value;
    if (++letters < 4) continue;
    for (const unsigned shift : {16U, 8U, 0U}) out += static_cast<char>(bits >> shift);
    letters = 0;
    bits = 0;
  }
  if (letters == 0) return out;
  const bool unpadded = letters >= 2 && padding == 0;
  if (letters + padding != 4 && !unpadded) return std::unexpected(group);
  bits <<= 6 * (4 - letters);
  for (std::size_t k = 0; k + 1 < letters; ++k) out += static_cast<char>(bits >> (16 - 8 * k));
  const std::uint32_t unused_bits = bits & ((1U << (8 * (4 - letters))) - 1);
  if (!lenient && unused_bits != 0) return std::unexpected(group);
  return out;
}

}  // namespace

std::string base64_encode(std::string_view bytes, Base64 form) {
  const LetterPairs& pairs = form == Base64::kUrl ? kUrlPairs : kPairs;
  std::string out;
  out.resize_and_overwrite((bytes.size() + 2) / 3 * 4, [&pairs, bytes](char* to, std::size_t) {
    std::size_t at = 0;
    // Otherwise, the loop is so short that its speed varies by a quarter with the address at which it is
    // linked.
#pragma GCC unroll 4
    for (; bytes.size() - at >= 3; at += 3, to += 4) encode_group(pairs, bytes.data() + at, to);
    if (at < bytes.size()) {
      std::array<char, 3> last{};
      bytes.copy(last.data(), last.size(), at);
      encode_group(pairs, last.data(), to);
    }
    return (bytes.size() * 4 + 2) / 3;
  });
  while (form == Base64::kStandard && out.size() % 4 != 0) out += '=';
  return out;
}

std::optional<std::string> base64_decode(std::string_view text, Base64 form) {
  auto decoded = decode(text, form == Base64::kUrl ? kUrlValues : kValues, false);
  if (!decoded) return std::nullopt;
  return std::move(*decoded);
}

std::expected<std::string, std::size_t> base64_decode_lenient(std::string_view text) {
  return decode(text, kValuesOfBoth, true);
}

}  // namespace raft
