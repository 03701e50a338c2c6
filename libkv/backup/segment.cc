#include "libkv/backup/segment.h"

#include <zstd.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <memory>

#include "libraft/base/bytes.h"
#include "libraft/base/check.h"
#include "libraft/base/checksum.h"
#include "libraft/base/units.h"

namespace kv::backup {
namespace {

constexpr std::string_view kMagic = "kvd-arch";
constexpr std::uint32_t kFormat = 1;
constexpr std::string_view kSuffix = ".kvlog";
constexpr std::size_t kChecksumBytes = 8;
constexpr std::size_t kClusterDigits = 16;
constexpr std::size_t kIndexDigits = 20;
constexpr int kCompressionLevel = 3;
/// A run has at most this many bytes: less than kRunBytes, and one more entry.
constexpr std::size_t kRunBytesMax = raft::kPayloadBytesMax + kRunBytes;

std::uint64_t seed_of(const SegmentId& segment) {
  return segment.first.value();
}

}  // namespace

std::string segment_name(const SegmentId& id) {
  char name[64];
  std::snprintf(name, sizeof(name), "%016" PRIx64 "-%020" PRIu64 "-%016" PRIx64, id.cluster, id.first.value(),
                id.member);
  return name + std::string(kSuffix);
}

std::optional<SegmentId> parse_segment_name(std::string_view name) {
  if (name.size() != kClusterDigits + 1 + kIndexDigits + 1 + kClusterDigits + kSuffix.size())
    return std::nullopt;
  const auto cluster = raft::parse_number<std::uint64_t>(name.substr(0, kClusterDigits), 16);
  const auto first = raft::parse_number<std::uint64_t>(name.substr(kClusterDigits + 1, kIndexDigits), 10);
  const auto member =
      raft::parse_number<std::uint64_t>(name.substr(kClusterDigits + kIndexDigits + 2, kClusterDigits), 16);
  if (!cluster || !first || !member) return std::nullopt;
  const SegmentId id{.cluster = *cluster, .first = raft::Index(*first), .member = *member};
  return segment_name(id) == name ? std::optional(id) : std::nullopt;
}

std::string encode_segment_header(const SegmentId& id) {
  std::string out(kMagic);
  raft::ByteWriter writer(out);
  writer.u32(kFormat);
  writer.u64(id.cluster);
  writer.u64(id.member);
  writer.u64(id.first.value());
  writer.u64(raft::checksum(out));
  return out;
}

raft::Result<void> check_segment_header(const SegmentId& id, std::string_view bytes) {
  if (bytes == encode_segment_header(id)) return {};
  const std::string name = segment_name(id);
  raft::ByteReader reader(bytes.substr(std::min(bytes.size(), kMagic.size())));
  if (bytes.starts_with(kMagic)) {
    const std::uint32_t format = reader.u32();
    const std::string_view body = bytes.substr(0, bytes.size() - std::min(bytes.size(), kChecksumBytes));
    if (reader.ok() && format != kFormat &&
        raft::ByteReader(bytes.substr(body.size())).u64() == raft::checksum(body)) {
      return raft::fail(
          raft::ErrorCode::kMismatch, name,
          "has format " + std::to_string(format) + "; this version reads format " + std::to_string(kFormat));
    }
  }
  return raft::fail(raft::ErrorCode::kCorruption, name, "the header is damaged");
}

std::string encode_run(const SegmentId& segment, std::span<const raft::Entry> entries) {
  RAFT_CHECK(!entries.empty());
  std::string raw;
  raft::ByteWriter writer(raw);
  for (const raft::Entry& entry : entries) {
    writer.u8(static_cast<std::uint8_t>(entry.type));
    writer.u64(entry.term.value());
    writer.varint(entry.time);
    writer.bytes(entry.bytes());
  }
  RAFT_CHECK(raw.size() <= kRunBytesMax);
  std::string data(ZSTD_compressBound(raw.size()), '\0');
  const std::size_t size = ZSTD_compress(data.data(), data.size(), raw.data(), raw.size(), kCompressionLevel);
  RAFT_CHECK(ZSTD_isError(size) == 0);
  data.resize(size);

  std::string out;
  raft::ByteWriter head(out);
  head.u64(entries.front().index.value());
  head.u32(static_cast<std::uint32_t>(entries.size()));
  head.u32(static_cast<std::uint32_t>(raw.size()));
  head.u32(static_cast<std::uint32_t>(data.size()));
  head.u64(raft::checksum(data));
  head.u64(raft::checksum(out, seed_of(segment)));
  return out + data;
}

std::optional<RunHead> decode_run_head(const SegmentId& segment, std::string_view bytes) {
  if (bytes.size() != kRunHeadBytes) return std::nullopt;
  raft::ByteReader reader(bytes);
  RunHead head{.first = raft::Index(reader.u64()),
               .count = reader.u32(),
               .bytes = reader.u32(),
               .compressed = reader.u32(),
               .data_checksum = reader.u64()};
  const std::string_view body = bytes.substr(0, kRunHeadBytes - kChecksumBytes);
  const bool valid = reader.u64() == raft::checksum(body, seed_of(segment)) && head.count > 0 &&
                     head.bytes <= kRunBytesMax && head.compressed <= ZSTD_compressBound(kRunBytesMax) &&
                     head.first >= segment.first && head.last() >= head.first;
  return valid ? std::optional(head) : std::nullopt;
}

std::optional<std::vector<raft::Entry>> decode_run(const RunHead& head, std::string_view data) {
  if (raft::checksum(data) != head.data_checksum) return std::nullopt;
  if (ZSTD_getFrameContentSize(data.data(), data.size()) != head.bytes) return std::nullopt;
  std::string raw(head.bytes, '\0');
  const std::size_t size = ZSTD_decompress(raw.data(), raw.size(), data.data(), data.size());
  if (ZSTD_isError(size) != 0 || size != raw.size()) return std::nullopt;
  raft::ByteReader reader(raw);
  std::vector<raft::Entry> entries;
  for (std::uint32_t i = 0; i < head.count && reader.ok(); ++i) {
    const std::uint8_t type = reader.u8();
    raft::Entry entry{.index = head.first + i, .term = raft::Term(reader.u64())};
    entry.time = reader.varint();
    const std::string_view payload = reader.bytes();
    if (type > static_cast<std::uint8_t>(raft::EntryType::kConfiguration)) return std::nullopt;
    entry.type = static_cast<raft::EntryType>(type);
    if (!payload.empty()) entry.payload = std::make_shared<const std::string>(payload);
    entries.push_back(std::move(entry));
  }
  return reader.done() ? std::optional(std::move(entries)) : std::nullopt;
}

}  // namespace kv::backup
