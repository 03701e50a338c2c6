#include "libraft/disk/table_writer.h"

#include <leveldb/options.h>

#include <utility>

#include "libraft/base/check.h"
#include "libraft/disk/crc32c.h"
#include "libraft/disk/database.h"
#include "libraft/disk/log_format.h"

namespace raft {
namespace {

/// All rows count as the first write of their database. In a table, a key is followed by the type of the
/// write, 1 for a put, and by its number.
constexpr std::uint64_t kSequence = 1;
constexpr std::string_view kKeySuffix{"\1\1\0\0\0\0\0\0", TableOrder::kNumberBytes};
/// LevelDB never compacts the tables of its last level by themselves.
constexpr std::uint64_t kLastLevel = 6;

leveldb::Options table_options(const TableOrder& order) {
  leveldb::Options options;
  options.comparator = &order;
  options.compression = leveldb::kSnappyCompression;
  return options;
}

/// Returns a log file with one record.
std::string log_file_with(std::string_view record) {
  RAFT_CHECK(kLogHeaderBytes + record.size() <= kLogBlockBytes);
  const std::string covered = static_cast<char>(kFull) + std::string(record);
  std::string file;
  ByteWriter writer(file);
  writer.u32(mask_crc(crc32c(covered)));
  writer.u8(static_cast<std::uint8_t>(record.size()));
  writer.u8(static_cast<std::uint8_t>(record.size() >> 8U));
  return file + covered;
}

}  // namespace

Result<std::unique_ptr<TableWriter>> TableWriter::create(leveldb::Env& env, const std::string& path) {
  leveldb::WritableFile* opened = nullptr;
  RETURN_IF_ERROR(to_result(env.NewWritableFile(path, &opened), path));
  return std::make_unique<TableWriter>(std::unique_ptr<leveldb::WritableFile>(opened), path);
}

TableWriter::TableWriter(std::unique_ptr<leveldb::WritableFile> file, std::string path)
    : path_(std::move(path)), file_(std::move(file)), builder_(table_options(order_), file_.get()) {}

TableWriter::~TableWriter() {
  if (!is_finished_) builder_.Abandon();
}

void TableWriter::Put(const leveldb::Slice& key, const leveldb::Slice& value) {
  if (last_key_.empty()) first_key_ = as_view(key);
  last_key_.assign(as_view(key)).append(kKeySuffix);
  builder_.Add(last_key_, value);
}

void TableWriter::Delete(const leveldb::Slice& /*key*/) {
  RAFT_CHECK(false);
}

Result<void> TableWriter::add(const leveldb::WriteBatch& rows) {
  RETURN_IF_ERROR(to_result(rows.Iterate(this), path_));
  return to_result(builder_.status(), path_);
}

Result<TableFile> TableWriter::finish() {
  RAFT_CHECK(!last_key_.empty() && !is_finished_);
  is_finished_ = true;
  RETURN_IF_ERROR(to_result(builder_.Finish(), path_));
  RETURN_IF_ERROR(to_result(file_->Sync(), path_));
  RETURN_IF_ERROR(to_result(file_->Close(), path_));
  return TableFile{.level = kLastLevel,
                   .bytes = builder_.FileSize(),
                   .first_key = first_key_,
                   .last_key = last_key_.substr(0, last_key_.size() - kKeySuffix.size())};
}

std::string manifest_of_tables(std::span<const TableFile> tables) {
  std::string record;
  ByteWriter writer(record);
  const auto field = [&writer](ManifestTag tag, std::uint64_t value) {
    writer.varint(tag);
    writer.varint(value);
  };
  writer.varint(kComparator);
  writer.bytes(leveldb::BytewiseComparator()->Name());
  std::uint64_t number = kFirstTableNumber;
  for (const TableFile& table : tables) {
    field(kNewFile, table.level);
    writer.varint(number++);
    writer.varint(table.bytes);
    writer.bytes(table.first_key + std::string(kKeySuffix));
    writer.bytes(table.last_key + std::string(kKeySuffix));
  }
  field(kLogNumber, number);
  field(kNextFileNumber, number + 1);
  field(kLastSequence, kSequence);
  return log_file_with(record);
}

}  // namespace raft
