// Opens what is readable of a damaged database.

#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/options.h>
#include <leveldb/table_builder.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libraft/base/bytes.h"
#include "libraft/disk/bad_sectors.h"
#include "libraft/disk/crc32c.h"
#include "libraft/disk/database.h"
#include "libraft/disk/overlay_env.h"
#include "libraft/disk/read_only.h"
#include "libraft/disk/table_blocks.h"
#include "libraft/disk/table_writer.h"
#include "libraft/disk/tables.h"

namespace raft {
namespace {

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

/// Returns the data blocks of the table `file` whose checksums are correct, each with its type and checksum,
/// in the order of the file. If the index of the table is damaged, the blocks up to the first damaged one are
/// found; otherwise all of them, also if a part of the file is missing.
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

/// Replaces a table by one with the entries of its intact blocks, or removes it if there are none.
Result<void> rebuild_table(leveldb::Env& env, const std::string& path, BadSectors& bad_sectors) {
  ASSIGN_OR_RETURN(const std::string file, bad_sectors.read_whole(env, path));
  leveldb::WritableFile* opened = nullptr;
  RETURN_IF_ERROR(to_result(env.NewWritableFile(path, &opened), path));
  const std::unique_ptr<leveldb::WritableFile> out(opened);
  const TableOrder order;
  leveldb::Options options = database_options(&env);
  options.comparator = &order;
  leveldb::TableBuilder builder(options, out.get());
  std::string last;
  for (const std::string_view block : intact_blocks(file)) {
    for_each_entry(block, [&](std::string_view key, std::string_view value) {
      const leveldb::Slice next(key.data(), key.size());
      if (key.size() < TableOrder::kNumberBytes || (!last.empty() && order.Compare(next, last) <= 0)) return;
      builder.Add(next, {value.data(), value.size()});
      last = key;
    });
  }
  if (builder.NumEntries() == 0) {  // LevelDB does not accept empty tables
    builder.Abandon();
    return to_result(env.RemoveFile(path), path);
  }
  RETURN_IF_ERROR(to_result(builder.Finish(), path));
  return to_result(out->Close(), path);
}

/// Replaces the log files with bad sectors by copies that can be read. LevelDB would take the first one for
/// the end of its file.
Result<void> copy_unreadable_logs(OverlayEnv& env, const std::string& path, BadSectors& bad_sectors) {
  ASSIGN_OR_RETURN(const auto names, names_in(env, path));
  for (const std::string& name : names) {
    if (!name.ends_with(".log")) continue;
    const std::string file = path + "/" + name;
    const auto bytes = bad_sectors.read_whole(env, file);
    if (bytes && bad_sectors.is_in(file)) RETURN_IF_ERROR(write_synced_file(env, file, *bytes));
  }
  return {};
}

/// Rewrites the files of the database in `path`, without the damaged parts, and opens it. `env` must not pass
/// the changes to the disk (overlay_env.h). kNotFound if there are no files of a database.
Result<std::unique_ptr<leveldb::DB>> salvage_database(leveldb::Env& env, const std::string& path,
                                                      BadSectors& bad_sectors) {
  ASSIGN_OR_RETURN(auto names, names_in(env, path));
  std::erase_if(names, [](const std::string& name) {
    return !name.ends_with(".ldb") && !name.ends_with(".sst") && !name.ends_with(".log");
  });
  if (names.empty()) return fail(ErrorCode::kNotFound, path, "contains no files of a database");
  // Tables that were replaced, but kept for a reader, would bring deleted rows back.
  const Manifest manifest =
      env.FileExists(path + "/CURRENT") ? load_manifest(env, path).value_or(Manifest()) : Manifest();
  for (const std::string& name : names) {
    const std::string file = path + "/" + name;
    const auto number = table_number(name);
    if (number && manifest.replaced.contains(*number)) {
      RETURN_IF_ERROR(to_result(env.RemoveFile(file), file));
    } else if (number && !read_table(env, file)) {
      RETURN_IF_ERROR(rebuild_table(env, file, bad_sectors));
    }
  }
  const leveldb::Options options = database_options(&env);
  // Converts the log files to tables, and writes a new MANIFEST with all tables.
  RETURN_IF_ERROR(to_result(leveldb::RepairDB(path, options), path));
  for (const std::string& name : names) {
    if (name.ends_with(".log")) RETURN_IF_ERROR(to_result(env.RemoveFile(path + "/" + name), path));
  }
  leveldb::DB* opened = nullptr;
  RETURN_IF_ERROR(to_result(leveldb::DB::Open(options, path, &opened), path));
  return std::unique_ptr<leveldb::DB>(opened);
}

}  // namespace

Result<std::unique_ptr<ReadOnlyDatabase>> ReadOnlyDatabase::open_damaged(leveldb::Env& env,
                                                                         const std::string& path,
                                                                         LogRecoveryMode mode) {
  auto opened = std::make_unique<ReadOnlyDatabase>(env, path);
  OverlayEnv& overlay = *opened->overlay_;
  RETURN_IF_ERROR(to_result(overlay.pin(path), path));
  RETURN_IF_ERROR(copy_unreadable_logs(overlay, path, opened->bad_sectors_));
  if (mode == LogRecoveryMode::kPointInTime) RETURN_IF_ERROR(truncate_damaged_logs(overlay, path));
  ASSIGN_OR_RETURN(opened->database_, salvage_database(overlay, path, opened->bad_sectors_));
  return opened;
}

}  // namespace raft
