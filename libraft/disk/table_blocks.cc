#include "libraft/disk/table_blocks.h"

#include <leveldb/env.h>
#include <leveldb/iterator.h>
#include <leveldb/options.h>
#include <leveldb/table.h>

#include <algorithm>
#include <memory>

#include "libraft/disk/crc32c.h"
#include "libraft/disk/database.h"

namespace raft {
namespace {

constexpr std::uint64_t kFooterConstant = 0xdb4775248b80fb57;
/// Snappy needs at least 3 bytes for 64.
constexpr std::uint64_t kSnappyRatioMax = 22;

/// Reads without copying.
class ViewedFile final : public leveldb::RandomAccessFile {
 public:
  explicit ViewedFile(std::string_view bytes) : bytes_(bytes) {}

  leveldb::Status Read(std::uint64_t offset, std::size_t n, leveldb::Slice* result,
                       char* /*scratch*/) const override {
    const std::string_view part = bytes_.substr(std::min<std::size_t>(offset, bytes_.size()), n);
    *result = {part.data(), part.size()};
    return leveldb::Status::OK();
  }

 private:
  const std::string_view bytes_;
};

/// Returns a table with a single block, so that LevelDB decompresses and parses it.
std::string table_of_block(std::string_view block) {
  std::string handle(1, '\0');
  ByteWriter(handle).varint(block.size() - kTrailerBytes);
  std::string table(block);
  ByteWriter writer(table);
  table.append(2, '\0');  // the index has one entry, with an empty key
  writer.bytes(handle);
  writer.u32(0);  // its position
  writer.u32(1);
  const std::size_t index_end = table.size();
  table.append(kTrailerBytes + 2, '\0');  // the CRC and the metaindex are not read
  writer.varint(block.size());
  writer.varint(index_end - block.size());
  table.resize(index_end + kTrailerBytes + kTableFooterBytes - sizeof kFooterConstant);
  writer.u64(kFooterConstant);
  return table;
}

std::string table_footer(const BlockHandle& metaindex, const BlockHandle& index) {
  std::string footer;
  ByteWriter writer(footer);
  for (const std::uint64_t number : {metaindex.offset, metaindex.bytes, index.offset, index.bytes})
    writer.varint(number);
  footer.resize(kTableFooterBytes - sizeof kFooterConstant);
  writer.u64(kFooterConstant);
  return footer;
}

/// LevelDB allocates the size that a compressed block states.
std::optional<std::string_view> bounded_block_at(std::string_view file, const BlockHandle& handle) {
  const auto block = block_at(file, handle);
  if (!block || (*block)[handle.bytes] == leveldb::kNoCompression) return block;
  ByteReader reader(*block);
  const bool is_bounded = (*block)[handle.bytes] == leveldb::kSnappyCompression &&
                          reader.varint() <= kSnappyRatioMax * handle.bytes;
  return is_bounded && reader.ok() ? block : std::nullopt;
}

}  // namespace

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

bool is_block_or_footer(std::string_view bytes) {
  if (bytes.size() >= kTrailerBytes && block_at(bytes, {.bytes = bytes.size() - kTrailerBytes})) return true;
  return bytes.size() == kTableFooterBytes &&
         ByteReader(bytes.substr(kTableFooterBytes - sizeof kFooterConstant)).u64() == kFooterConstant;
}

void for_each_entry(std::string_view block,
                    const std::function<void(std::string_view key, std::string_view value)>& visit) {
  const std::string bytes = table_of_block(block);
  ViewedFile file(bytes);
  leveldb::Table* opened = nullptr;
  if (!leveldb::Table::Open({}, &file, bytes.size(), &opened).ok()) return;
  const std::unique_ptr<leveldb::Table> table(opened);
  const std::unique_ptr<leveldb::Iterator> rows(table->NewIterator({}));
  for (rows->SeekToFirst(); rows->Valid(); rows->Next()) visit(as_view(rows->key()), as_view(rows->value()));
}

Result<void> verify_table(std::string_view file, const std::string& path) {
  const std::size_t end = file.size() - std::min(file.size(), kTableFooterBytes);
  ByteReader footer(file.substr(end));
  const BlockHandle metaindex = read_handle(footer);
  const BlockHandle index = read_handle(footer);
  const auto handles = bounded_block_at(file, index);
  if (!handles || file.substr(end) != table_footer(metaindex, index))
    return fail(ErrorCode::kCorruption, path, "damaged at the end");
  std::uint64_t verified = 0;
  bool is_intact = true;
  const auto verify_next = [&](const BlockHandle& handle) {
    is_intact = is_intact && handle.offset == verified && bounded_block_at(file, handle);
    if (is_intact) verified += handle.bytes + kTrailerBytes;
  };
  for_each_entry(*handles, [&](std::string_view /*key*/, std::string_view value) {
    ByteReader reader(value);
    verify_next(read_handle(reader));
    is_intact = is_intact && reader.done();
  });
  verify_next(metaindex);
  verify_next(index);
  if (is_intact && verified == end) return {};
  return fail(ErrorCode::kCorruption, path, "damaged after byte " + std::to_string(verified));
}

Result<void> for_each_table_row(
    std::string_view file, const std::string& path,
    const std::function<Result<void>(std::string_view key, std::string_view value)>& visit) {
  constexpr std::size_t kSuffixBytes = 8;  // of a key: the type of the write, then its number
  constexpr char kTypeOfPut = 1;
  RETURN_IF_ERROR(verify_table(file, path));
  ViewedFile viewed(file);
  leveldb::Table* opened = nullptr;
  RETURN_IF_ERROR(to_result(leveldb::Table::Open({}, &viewed, file.size(), &opened), path));
  const std::unique_ptr<leveldb::Table> table(opened);
  const std::unique_ptr<leveldb::Iterator> rows(table->NewIterator({}));
  for (rows->SeekToFirst(); rows->Valid(); rows->Next()) {
    const std::string_view key = as_view(rows->key());
    if (key.size() < kSuffixBytes || key[key.size() - kSuffixBytes] != kTypeOfPut)
      return fail(ErrorCode::kCorruption, path, "contains an entry that is not a row");
    RETURN_IF_ERROR(visit(key.substr(0, key.size() - kSuffixBytes), as_view(rows->value())));
  }
  return to_result(rows->status(), path);
}

}  // namespace raft
