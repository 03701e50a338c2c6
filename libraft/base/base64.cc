#include "libraft/base/base64.h"

#include <array>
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
  const std::string_view letters = form == Base64::kUrl ? kUrlLetters : kLetters;
  std::string out;
  out.reserve((bytes.size() + 2) / 3 * 4);
  std::uint32_t bits = 0;
  unsigned bit_count = 0;
  for (const char c : bytes) {
    bits = (bits << 8U) | static_cast<unsigned char>(c);
    for (bit_count += 8; bit_count >= 6;) {
      bit_count -= 6;
      out += letters[(bits >> bit_count) & 63U];
    }
  }
  if (bit_count > 0) out += letters[(bits << (6 - bit_count)) & 63U];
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
