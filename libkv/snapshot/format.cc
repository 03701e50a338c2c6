#include "libkv/snapshot/format.h"

#include <zstd.h>

#include "libkv/mvcc/rows/record.h"
#include "libraft/base/bytes.h"
#include "libraft/base/checksum.h"

namespace kv {

using raft::ErrorCode;

namespace {

constexpr std::size_t kVarintBytesMax = 10;

/// Explains why `rows` does not begin with a size within these limits and as many bytes. That is no error if
/// they are only incomplete.
raft::Result<void> check_size(std::string_view rows, std::string_view what, std::size_t bytes_min,
                              std::size_t bytes_max) {
  raft::ByteReader reader(rows);
  const std::uint64_t bytes = reader.varint();
  if (!reader.ok() && rows.size() >= kVarintBytesMax)
    return raft::fail(ErrorCode::kCorruption, "", "invalid row size");
  if (!reader.ok() || (bytes >= bytes_min && bytes <= bytes_max)) return {};
  return raft::fail(ErrorCode::kCorruption, "",
                    "invalid " + std::string(what) + " size: " + std::to_string(bytes) + " bytes");
}

}  // namespace

std::string encode_header(const SnapshotHeader& header) {
  std::string body;
  raft::ByteWriter fields(body);
  fields.u8(kStateFormat);
  fields.u64(header.cluster_id);
  fields.u64(header.last.index.value());
  fields.u64(header.last.term.value());
  fields.i64(header.revision);
  fields.i64(header.compacted);
  fields.u64(header.configuration.index.value());
  fields.bytes(raft::encode_membership(header.configuration.members));
  std::string out(kSnapshotMagic);
  raft::ByteWriter writer(out);
  writer.u32(kSnapshotFormat);
  writer.u32(static_cast<std::uint32_t>(body.size()));
  out += body;
  writer.u64(raft::checksum(out));
  return out;
}

raft::Result<std::size_t> decode_prelude(std::string_view prelude) {
  if (!prelude.starts_with(kSnapshotMagic)) {
    return raft::fail(ErrorCode::kCorruption, "byte 0",
                      "this is not a kvd snapshot, or it is compressed or encrypted");
  }
  raft::ByteReader reader(prelude.substr(kSnapshotMagic.size()));
  if (const std::uint32_t format = reader.u32(); format != kSnapshotFormat) {
    return raft::fail(ErrorCode::kMismatch, "byte 8",
                      "snapshot format " + std::to_string(format) +
                          " is not supported; this version reads format " + std::to_string(kSnapshotFormat));
  }
  const std::uint32_t body = reader.u32();
  if (body > kHeaderBytesMax) {
    return raft::fail(ErrorCode::kCorruption, "byte 12",
                      "invalid header size: " + std::to_string(body) + " bytes");
  }
  return body + kChecksumBytes;
}

raft::Result<SnapshotHeader> decode_header(std::string_view prelude, std::string_view rest) {
  const std::string_view body = rest.substr(0, rest.size() - kChecksumBytes);
  if (raft::checksum(std::string(prelude).append(body)) != raft::ByteReader(rest.substr(body.size())).u64()) {
    return raft::fail(ErrorCode::kCorruption, "byte " + std::to_string(prelude.size()),
                      "the header's checksum is wrong");
  }
  raft::ByteReader reader(body);
  if (const std::uint8_t state = reader.u8(); reader.ok() && state != kStateFormat) {
    return raft::fail(ErrorCode::kMismatch, "byte 16",
                      "state format " + std::to_string(state) +
                          " is not supported; this version reads format " + std::to_string(kStateFormat));
  }
  SnapshotHeader header;
  header.cluster_id = reader.u64();
  header.last.index = raft::Index(reader.u64());
  header.last.term = raft::Term(reader.u64());
  header.revision = reader.i64();
  header.compacted = reader.i64();
  header.configuration.index = raft::Index(reader.u64());
  const std::string_view membership = reader.bytes();
  if (!reader.done() || header.revision < kRevisionOfEmptyStore || header.compacted > header.revision ||
      header.configuration.index > header.last.index) {
    return raft::fail(ErrorCode::kCorruption, "byte 16", "malformed header");
  }
  auto members = raft::decode_membership(membership);
  if (!members) return raft::fail(members.error().code, "byte 16", members.error().text());
  header.configuration.members = std::move(*members);
  return header;
}

bool BlockHead::is_valid() const {
  return row_bytes > 0 && row_bytes <= kBlockBytesMax && compressed_bytes > 0 &&
         compressed_bytes <= ZSTD_compressBound(kBlockBytesMax);
}

BlockHead decode_block_head(std::string_view head) {
  raft::ByteReader reader(head);
  BlockHead decoded;
  decoded.row_bytes = reader.u32();
  decoded.compressed_bytes = reader.u32();
  decoded.checksum = reader.u64();
  return decoded;
}

std::uint64_t block_checksum(std::uint64_t block, std::string_view compressed) {
  return raft::checksum(compressed, block);
}

raft::Result<std::optional<SnapshotRow>> decode_row(std::string_view rows) {
  raft::ByteReader reader(rows);
  const std::string_view key = reader.bytes();
  if (key.empty() || key.size() > kRowKeyBytesMax) {
    RETURN_IF_ERROR(check_size(rows, "key", 1, kRowKeyBytesMax));
    return std::nullopt;
  }
  const std::string_view after_key = reader.rest();
  const std::string_view value = reader.bytes();
  if (!reader.ok() || value.size() > kRowValueBytesMax) {
    RETURN_IF_ERROR(check_size(after_key, "value", 0, kRowValueBytesMax));
    return std::nullopt;
  }
  return SnapshotRow{.key = key, .value = value, .bytes = rows.size() - reader.rest().size()};
}

}  // namespace kv
