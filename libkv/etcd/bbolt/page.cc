#include "libkv/etcd/bbolt/page.h"

#include "libraft/base/bytes.h"

namespace kv::bbolt {
namespace {

/// The fixed part of an entry.
struct ElementFields {
  std::uint32_t flags = 0;
  std::uint32_t position = 0;  // of the key, relative to the fixed part
  std::uint32_t key_bytes = 0;
  std::uint32_t value_bytes = 0;
  PageId child = 0;
};

std::size_t offset_of(std::size_t index) {
  return kPageHeaderBytes + index * kElementBytes;
}

ElementFields read_fields(std::string_view page, std::size_t index, PageType type) {
  raft::ByteReader reader(page.substr(offset_of(index), kElementBytes));
  ElementFields fields;
  if (type == PageType::kLeaf) fields.flags = reader.u32();
  fields.position = reader.u32();
  fields.key_bytes = reader.u32();
  if (type == PageType::kLeaf) {
    fields.value_bytes = reader.u32();
  } else {
    fields.child = reader.u64();
  }
  return fields;
}

}  // namespace

raft::Result<Page> Page::decode(std::string bytes, const std::string& where) {
  const auto corrupt = [&](const std::string& what) {
    return raft::fail(raft::ErrorCode::kCorruption, where, what);
  };
  if (bytes.size() < kPageHeaderBytes) return corrupt("truncated");
  const PageHeader header = read_page_header(bytes);
  if (header.type != PageType::kLeaf && header.type != PageType::kBranch) {
    return corrupt("is neither a branch nor a leaf page");
  }
  if (bytes.size() < offset_of(header.count)) {
    return corrupt("is too short for " + std::to_string(header.count) + " entries");
  }
  for (std::size_t i = 0; i < header.count; ++i) {
    const ElementFields fields = read_fields(bytes, i, header.type);
    const std::uint64_t end =
        std::uint64_t{offset_of(i)} + fields.position + fields.key_bytes + fields.value_bytes;
    if (fields.key_bytes == 0 || end > bytes.size()) {
      return corrupt("entry " + std::to_string(i) + " has an invalid position or size");
    }
  }
  return Page(header, std::move(bytes));
}

Element Page::at(std::size_t index) const {
  const std::string_view page = bytes_;
  const ElementFields fields = read_fields(page, index, header_.type);
  const std::size_t key = offset_of(index) + fields.position;
  return {.key = page.substr(key, fields.key_bytes),
          .value = page.substr(key + fields.key_bytes, fields.value_bytes),
          .child = fields.child,
          .is_bucket = (fields.flags & kBucketFlag) != 0};
}

}  // namespace kv::bbolt
