#include "libraft/disk/damaged_table.h"

#include <leveldb/env.h>
#include <leveldb/options.h>
#include <leveldb/table.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "libraft/base/bytes.h"
#include "libraft/disk/crc32c.h"

namespace raft {
namespace {

// A table consists of data blocks, the metaindex block, the index block and the footer. The index has an
// entry for each data block. Each block is followed by its type, which says how it is compressed, and by
// its CRC.
constexpr std::size_t kTableFooterBytes = 48;
constexpr std::size_t kTrailerBytes = 1 + sizeof(std::uint32_t);

/// The position of a block. Its size does not include the type and the CRC.
struct BlockHandle {
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
};

BlockHandle read_handle(ByteReader& reader) {
  const std::uint64_t offset = reader.varint();
  return {.offset = offset, .bytes = reader.varint()};
}

std::uint32_t stored_crc(std::string_view file, std::size_t end_of_block) {
  return ByteReader(file.substr(end_of_block + 1, sizeof(std::uint32_t))).u32();
}

std::optional<std::string_view> block_at(std::string_view file, const BlockHandle& handle) {
  if (handle.offset > file.size() || file.size() - handle.offset < kTrailerBytes ||
      handle.bytes > file.size() - handle.offset - kTrailerBytes) {
    return std::nullopt;
  }
  const std::string_view covered = file.substr(handle.offset, handle.bytes + 1);
  if (mask_crc(crc32c(covered)) != stored_crc(file, handle.offset + handle.bytes)) return std::nullopt;
  return file.substr(handle.offset, handle.bytes + kTrailerBytes);
}

/// Returns the first intact block that begins at `offset`, whatever its size is.
std::optional<std::string_view> find_block(std::string_view file, std::size_t offset) {
  std::uint32_t crc = 0;
  for (std::size_t end = offset; end + kTrailerBytes <= file.size(); ++end) {
    crc = crc32c_extend(crc, file.substr(end, 1));
    const bool is_type = file[end] == leveldb::kNoCompression || file[end] == leveldb::kSnappyCompression;
    if (is_type && mask_crc(crc) == stored_crc(file, end))
      return file.substr(offset, end - offset + kTrailerBytes);
  }
  return std::nullopt;
}

/// The metaindex is empty, as there are no filters.
bool is_empty(std::string_view block) {
  bool empty = true;
  for_each_entry(block, [&](std::string_view, std::string_view) { empty = false; });
  return empty;
}

std::vector<std::string_view> blocks_without_index(std::string_view file) {
  std::vector<std::string_view> blocks;
  for (std::size_t at = 0; at < file.size();) {
    const auto block = find_block(file, at);
    if (!block || is_empty(*block)) break;
    blocks.push_back(*block);
    at += block->size();
  }
  return blocks;
}

/// A table with a single block, so that LevelDB decompresses and parses it.
class TableOfBlock final : public leveldb::RandomAccessFile {
 public:
  explicit TableOfBlock(std::string_view block) : bytes_(block) {
    constexpr std::uint64_t kFooterConstant = 0xdb4775248b80fb57;
    std::string handle(1, '\0');
    ByteWriter(handle).varint(block.size() - kTrailerBytes);
    ByteWriter writer(bytes_);
    bytes_.append(2, '\0');  // the index has one entry, with an empty key
    writer.bytes(handle);
    writer.u32(0);  // its position
    writer.u32(1);
    const std::size_t index_end = bytes_.size();
    bytes_.append(kTrailerBytes + 2, '\0');  // the CRC and the metaindex are not read
    writer.varint(block.size());
    writer.varint(index_end - block.size());
    bytes_.resize(index_end + kTrailerBytes + kTableFooterBytes - sizeof kFooterConstant);
    writer.u64(kFooterConstant);
  }

  [[nodiscard]] std::size_t size() const { return bytes_.size(); }
  leveldb::Status Read(std::uint64_t offset, std::size_t n, leveldb::Slice* result,
                       char* scratch) const override {
    *result = {scratch, bytes_.copy(scratch, n, offset)};
    return leveldb::Status::OK();
  }

 private:
  std::string bytes_;
};

}  // namespace

std::vector<std::string_view> intact_blocks(std::string_view file) {
  if (file.size() < kTableFooterBytes) return blocks_without_index(file);
  const std::size_t index_end = file.size() - kTableFooterBytes;
  ByteReader footer(file.substr(index_end));
  read_handle(footer);  // of the metaindex
  const BlockHandle stated = read_handle(footer);
  if (!footer.ok() || stated.bytes > index_end || index_end - stated.bytes < kTrailerBytes)
    return blocks_without_index(file);
  // If a part of the file is missing, everything after it has moved to the front.
  const BlockHandle actual{.offset = index_end - kTrailerBytes - stated.bytes, .bytes = stated.bytes};
  const auto index = block_at(file, actual);
  if (!index || is_empty(*index)) return blocks_without_index(file);
  std::vector<std::string_view> blocks;
  for_each_entry(*index, [&](std::string_view, std::string_view value) {
    ByteReader reader(value);
    BlockHandle handle = read_handle(reader);
    auto block = block_at(file, handle);
    if (!block) {
      handle.offset -= stated.offset - actual.offset;
      block = block_at(file, handle);
    }
    if (block) blocks.push_back(*block);
  });
  return blocks;
}

void for_each_entry(std::string_view block,
                    const std::function<void(std::string_view key, std::string_view value)>& visit) {
  TableOfBlock file(block);
  leveldb::Table* opened = nullptr;
  if (!leveldb::Table::Open({}, &file, file.size(), &opened).ok()) return;
  const std::unique_ptr<leveldb::Table> table(opened);
  const std::unique_ptr<leveldb::Iterator> rows(table->NewIterator({}));
  for (rows->SeekToFirst(); rows->Valid(); rows->Next())
    visit({rows->key().data(), rows->key().size()}, {rows->value().data(), rows->value().size()});
}

}  // namespace raft
