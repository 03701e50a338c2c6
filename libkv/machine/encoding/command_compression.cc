#include "libkv/machine/encoding/command_compression.h"

#include <lz4.h>

#include <algorithm>
#include <array>

#include "libraft/base/bytes.h"

namespace kv {
namespace {

/// Smaller commands gain too little, and larger ones would delay the other calls of their thread.
constexpr std::size_t kPlainBytesMin = 1U << 10U;
constexpr std::size_t kPlainBytesMax = 64U << 10U;
/// Raft limits its batches and its log by the size of the entries. So that this also limits the memory and
/// the time for applying them, no command shrinks more.
constexpr std::size_t kCompressionRatioMax = 4;

}  // namespace

std::optional<std::string> compress_body(std::string_view plain) {
  if (plain.size() < kPlainBytesMin || plain.size() > kPlainBytesMax) return std::nullopt;
  const auto block_bytes_max = static_cast<int>(plain.size() - plain.size() / 8);
  std::array<char, kPlainBytesMax> block;
  const int block_bytes =
      LZ4_compress_default(plain.data(), block.data(), static_cast<int>(plain.size()), block_bytes_max);
  if (block_bytes == 0) return std::nullopt;  // it saves less than an eighth
  std::string body;
  raft::ByteWriter writer(body);
  writer.varint(plain.size());
  writer.bytes({block.data(), static_cast<std::size_t>(block_bytes)});
  body.resize(std::max(body.size(), plain.size() / kCompressionRatioMax), '\xff');
  return body;
}

raft::Result<std::string> decompress_body(std::string_view body) {
  raft::ByteReader reader(body);
  const std::uint64_t plain_bytes = reader.varint();
  const std::string_view block = reader.bytes();
  const std::size_t unpadded_bytes = body.size() - reader.rest().size();
  std::string plain;
  if (reader.ok() && plain_bytes <= kPlainBytesMax && block.size() < plain_bytes &&
      body.size() == std::max(unpadded_bytes, plain_bytes / kCompressionRatioMax)) {
    plain.resize_and_overwrite(plain_bytes, [&](char* to, std::size_t) {
      const auto size = static_cast<int>(plain_bytes);
      return LZ4_decompress_safe(block.data(), to, static_cast<int>(block.size()), size) == size ? plain_bytes
                                                                                                 : 0;
    });
  }
  if (plain.empty()) return raft::fail(raft::ErrorCode::kCorruption, "command", "cannot be decompressed");
  return plain;
}

}  // namespace kv
