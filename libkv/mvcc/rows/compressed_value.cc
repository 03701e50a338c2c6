#include "libkv/mvcc/rows/compressed_value.h"

#include <lz4.h>

#include <algorithm>
#include <memory>

#include "libraft/base/bytes.h"

namespace kv {
namespace {

/// Smaller values gain too little, and larger ones would delay the other calls of their thread.
constexpr std::size_t kPlainBytesMin = 1U << 10U;
constexpr std::size_t kPlainBytesMax = 64U << 10U;
/// Raft limits its batches and its log by the size of the entries. So that this also limits the memory and
/// the time for applying them, no value shrinks more.
constexpr std::size_t kCompressionRatioMax = 4;

struct Parts {
  std::size_t plain_bytes = 0;
  std::string_view block;
};

Parts parts_of(std::string_view compressed) {
  raft::ByteReader reader(compressed);
  const Parts parts{.plain_bytes = reader.varint(), .block = reader.bytes()};
  const std::size_t unpadded_bytes = compressed.size() - reader.rest().size();
  const bool is_valid =
      reader.ok() && parts.plain_bytes <= kPlainBytesMax && compressed.size() < parts.plain_bytes &&
      compressed.size() == std::max(unpadded_bytes, parts.plain_bytes / kCompressionRatioMax);
  return is_valid ? parts : Parts{};
}

}  // namespace

std::string compress_value(std::string_view value) {
  if (value.size() < kPlainBytesMin || value.size() > kPlainBytesMax) return {};
  const std::size_t block_bytes_max = value.size() - value.size() / 8;
  const auto block = std::make_unique_for_overwrite<char[]>(block_bytes_max);
  const int block_bytes = LZ4_compress_default(value.data(), block.get(), static_cast<int>(value.size()),
                                               static_cast<int>(block_bytes_max));
  if (block_bytes == 0) return {};  // it saves less than an eighth
  std::string compressed;
  raft::ByteWriter writer(compressed);
  writer.varint(value.size());
  writer.bytes({block.get(), static_cast<std::size_t>(block_bytes)});
  compressed.resize(std::max(compressed.size(), value.size() / kCompressionRatioMax), '\xff');
  return compressed;
}

std::size_t decompressed_size(std::string_view compressed) {
  return parts_of(compressed).plain_bytes;
}

bool decompress_value(std::string_view compressed, std::span<char> value) {
  const std::string_view block = parts_of(compressed).block;
  const auto size = static_cast<int>(value.size());
  return !block.empty() &&
         LZ4_decompress_safe(block.data(), value.data(), static_cast<int>(block.size()), size) == size;
}

}  // namespace kv
