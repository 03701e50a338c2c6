#include "libkv/mvcc/rows/compressed_value.h"

#include <lz4.h>

#include <algorithm>
#include <memory>

#include "libkv/mvcc/rows/dictionary.h"
#include "libraft/base/bytes.h"

namespace kv {
namespace {

/// Smaller values gain too little, and larger ones would delay the other calls of their thread.
constexpr std::size_t kPlainBytesMin = 1U << 10U;
constexpr std::size_t kPlainBytesMax = 64U << 10U;
/// The first byte of a value that needs the dictionary. One in LZ4 begins with its size, which is larger.
constexpr char kDictionaryNumber = 1;

/// Raft limits its batches and its log by the size of the entries. So that this also limits the memory and
/// the time for applying them, no value shrinks more.
std::size_t compressed_bytes_min(ValueEncoding encoding, std::size_t plain_bytes) {
  return plain_bytes / (encoding == ValueEncoding::kDictionary ? 8 : 4);
}

struct Parts {
  std::size_t plain_bytes = 0;
  std::string_view block;
};

Parts parts_of(std::string_view compressed) {
  const ValueEncoding encoding = encoding_of(compressed);
  raft::ByteReader reader(compressed.substr(encoding == ValueEncoding::kDictionary ? 1 : 0));
  const Parts parts{.plain_bytes = reader.varint(), .block = reader.bytes()};
  const std::size_t unpadded_bytes = compressed.size() - reader.rest().size();
  const bool is_valid =
      reader.ok() && parts.plain_bytes <= kPlainBytesMax && compressed.size() < parts.plain_bytes &&
      compressed.size() == std::max(unpadded_bytes, compressed_bytes_min(encoding, parts.plain_bytes));
  return is_valid ? parts : Parts{};
}

/// Returns the size of the block, or 0 if it does not fit.
std::size_t compress_with_lz4(std::string_view value, std::span<char> block) {
  return static_cast<std::size_t>(LZ4_compress_default(
      value.data(), block.data(), static_cast<int>(value.size()), static_cast<int>(block.size())));
}

}  // namespace

std::string compress_value(std::string_view value, ValueEncoding newest) {
  if (newest == ValueEncoding::kPlain || value.size() < kPlainBytesMin || value.size() > kPlainBytesMax)
    return {};
  // For other values, zstd would take twice the time of LZ4 and gain much less.
  const bool uses_dictionary = newest >= ValueEncoding::kDictionary && suits_dictionary(value);
  const auto compress = uses_dictionary ? compress_with_dictionary : compress_with_lz4;
  const std::size_t block_bytes_max = value.size() - value.size() / 8;
  const auto block = std::make_unique_for_overwrite<char[]>(block_bytes_max);
  const std::size_t block_bytes = compress(value, {block.get(), block_bytes_max});
  if (block_bytes == 0) return {};  // it saves less than an eighth
  std::string compressed;
  raft::ByteWriter writer(compressed);
  if (uses_dictionary) writer.u8(kDictionaryNumber);
  writer.varint(value.size());
  writer.bytes({block.get(), block_bytes});
  const std::size_t bytes_min = compressed_bytes_min(encoding_of(compressed), value.size());
  compressed.resize(std::max(compressed.size(), bytes_min), '\xff');
  return compressed;
}

ValueEncoding encoding_of(std::string_view compressed) {
  if (compressed.empty()) return ValueEncoding::kPlain;
  return compressed.front() == kDictionaryNumber ? ValueEncoding::kDictionary : ValueEncoding::kLz4;
}

std::size_t decompressed_size(std::string_view compressed) {
  return parts_of(compressed).plain_bytes;
}

bool decompress_value(std::string_view compressed, std::span<char> value) {
  const std::string_view block = parts_of(compressed).block;
  if (block.empty()) return false;
  if (encoding_of(compressed) == ValueEncoding::kDictionary) return decompress_with_dictionary(block, value);
  const auto size = static_cast<int>(value.size());
  return LZ4_decompress_safe(block.data(), value.data(), static_cast<int>(block.size()), size) == size;
}

}  // namespace kv
