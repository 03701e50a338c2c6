#include "libkv/rpc/grpc/gzip.h"

#include <zlib.h>

#include <array>
#include <memory>
#include <new>

namespace kv::rpc {
namespace {

constexpr int kGzipWindowBits =
    15 + 16;  // 15: the maximum window size; 16: the gzip format instead of zlib's
constexpr std::size_t kChunkBytes = 16384;

// zlib only reads the input, although its pointer is not const.
Bytef* input_of(std::string_view bytes) {
  return const_cast<Bytef*>(reinterpret_cast<const Bytef*>(bytes.data()));
}

}  // namespace

std::expected<std::string, GunzipError> gunzip(std::string_view compressed, std::size_t bytes_max) {
  z_stream stream{};
  if (inflateInit2(&stream, kGzipWindowBits) != Z_OK) return std::unexpected(GunzipError::kBroken);
  const std::unique_ptr<z_stream, decltype(&inflateEnd)> ending(&stream, inflateEnd);
  stream.next_in = input_of(compressed);
  stream.avail_in = static_cast<uInt>(compressed.size());
  std::string bytes;
  std::array<char, kChunkBytes> chunk;
  while (true) {
    stream.next_out = reinterpret_cast<Bytef*>(chunk.data());
    stream.avail_out = chunk.size();
    const int code = inflate(&stream, Z_NO_FLUSH);
    const std::size_t produced = chunk.size() - stream.avail_out;
    if (produced > bytes_max - bytes.size()) return std::unexpected(GunzipError::kTooLarge);
    bytes.append(chunk.data(), produced);
    if (code == Z_STREAM_END && stream.avail_in == 0) return bytes;
    if (code != Z_OK || (produced == 0 && stream.avail_in == 0)) return std::unexpected(GunzipError::kBroken);
  }
}

std::string gzip(std::string_view bytes) {
  constexpr int kMemoryLevel = 8;  // zlib's default
  z_stream stream{};
  if (deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, kGzipWindowBits, kMemoryLevel, Z_DEFAULT_STRATEGY) !=
      Z_OK)
    throw std::bad_alloc();
  std::string compressed(deflateBound(&stream, bytes.size()), '\0');
  stream.next_in = input_of(bytes);
  stream.avail_in = static_cast<uInt>(bytes.size());
  stream.next_out = reinterpret_cast<Bytef*>(compressed.data());
  stream.avail_out = static_cast<uInt>(compressed.size());
  deflate(&stream, Z_FINISH);  // cannot fail with this much room
  compressed.resize(stream.total_out);
  deflateEnd(&stream);
  return compressed;
}

}  // namespace kv::rpc
