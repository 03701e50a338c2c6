#include "libkv/etcd/bbolt/format.h"

#include "libraft/base/bytes.h"

namespace kv::bbolt {
namespace {

constexpr std::uint32_t kMagic = 0xED0CDAED;
constexpr std::uint32_t kVersion = 2;

std::uint64_t fnv1a(std::string_view bytes) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const char byte : bytes) {
    hash ^= static_cast<std::uint8_t>(byte);
    hash *= 0x100000001b3;
  }
  return hash;
}

}  // namespace

void append_page_header(std::string& out, const PageHeader& header) {
  raft::ByteWriter writer(out);
  writer.u64(header.id);
  writer.u32(static_cast<std::uint32_t>(header.type) | static_cast<std::uint32_t>(header.count) << 16U);
  writer.u32(header.overflow);
}

PageHeader read_page_header(std::string_view bytes) {
  raft::ByteReader reader(bytes);
  PageHeader header{.id = reader.u64()};
  const std::uint32_t type_and_count = reader.u32();
  header.type = static_cast<PageType>(type_and_count & 0xffffU);
  header.count = static_cast<std::uint16_t>(type_and_count >> 16U);
  header.overflow = reader.u32();
  return header;
}

std::string encode_meta_page(PageId id, const Meta& meta) {
  std::string page;
  page.reserve(kPageBytes);
  append_page_header(page, {.id = id, .type = PageType::kMeta});
  raft::ByteWriter writer(page);
  writer.u32(kMagic);
  writer.u32(kVersion);
  writer.u32(meta.page_bytes);
  writer.u32(0);  // flags
  writer.u64(meta.root);
  writer.u64(0);  // sequence of the root bucket
  writer.u64(meta.freelist);
  writer.u64(meta.pages);
  writer.u64(meta.transaction);
  writer.u64(fnv1a(std::string_view(page).substr(kPageHeaderBytes)));
  page.resize(kPageBytes);
  return page;
}

raft::Result<Meta> decode_meta_page(std::string_view bytes) {
  const std::string where = "meta page";
  if (bytes.size() < kPageHeaderBytes + kMetaBytes) {
    return corrupt(where, "truncated");
  }
  const std::string_view fields = bytes.substr(kPageHeaderBytes, kMetaBytes);
  raft::ByteReader reader(fields);
  if (reader.u32() != kMagic) {
    return corrupt(where, "does not begin like one");
  }
  const std::uint32_t version = reader.u32();
  Meta meta{.page_bytes = reader.u32()};
  reader.u32();  // flags
  meta.root = reader.u64();
  reader.u64();  // sequence of the root bucket
  meta.freelist = reader.u64();
  meta.pages = reader.u64();
  meta.transaction = reader.u64();
  if (reader.u64() != fnv1a(fields.substr(0, kMetaBytes - 8))) {
    return corrupt(where, "checksum mismatch");
  }
  if (version != kVersion) {
    return raft::fail(raft::ErrorCode::kMismatch, where,
                      "has format version " + std::to_string(version) + ", not " + std::to_string(kVersion));
  }
  return meta;
}

raft::Result<Page> Page::decode(std::string bytes, const std::string& where) {
  if (bytes.size() < kPageHeaderBytes) return corrupt(where, "truncated");
  const PageHeader header = read_page_header(bytes);
  if (header.type != PageType::kLeaf && header.type != PageType::kBranch) {
    return corrupt(where, "is neither a branch nor a leaf page");
  }
  if (bytes.size() < kPageHeaderBytes + header.count * kElementBytes) {
    return corrupt(where, "is too short for " + std::to_string(header.count) + " entries");
  }
  Page page;
  page.is_leaf_ = header.type == PageType::kLeaf;
  page.bytes_ = std::make_unique<const std::string>(std::move(bytes));
  for (std::size_t i = 0; i < header.count; ++i) {
    const auto rest = std::string_view(*page.bytes_).substr(kPageHeaderBytes + i * kElementBytes);
    raft::ByteReader reader(rest);
    const std::uint32_t flags = page.is_leaf_ ? reader.u32() : 0;
    const std::uint64_t position = reader.u32();  // of the key, relative to the fixed part
    const std::uint64_t key_bytes = reader.u32();
    const std::uint64_t value_bytes = page.is_leaf_ ? reader.u32() : 0;
    if (key_bytes == 0 || position + key_bytes + value_bytes > rest.size()) {
      return corrupt(where, "entry " + std::to_string(i) + " has an invalid position or size");
    }
    page.elements_.push_back({.key = rest.substr(position, key_bytes),
                              .value = rest.substr(position + key_bytes, value_bytes),
                              .child = page.is_leaf_ ? 0 : reader.u64(),
                              .is_bucket = (flags & kBucketFlag) != 0});
  }
  return page;
}

}  // namespace kv::bbolt
