#include "libraft/disk/salvage.h"

#include <leveldb/comparator.h>
#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/table_builder.h>

#include <string_view>
#include <vector>

#include "libraft/base/bytes.h"
#include "libraft/disk/damaged_table.h"
#include "libraft/disk/database.h"
#include "libraft/disk/tables.h"

namespace raft {
namespace {

std::string_view as_view(const leveldb::Slice& slice) {
  return {slice.data(), slice.size()};
}

/// The order of the entries in a table: by key, and the newest entry of a key first. The last 8 bytes of an
/// entry's key are the number of the write, as a little-endian integer.
class TableOrder final : public leveldb::Comparator {
 public:
  static constexpr std::size_t kNumberBytes = 8;

  int Compare(const leveldb::Slice& a, const leveldb::Slice& b) const override {
    const std::string_view left = as_view(a);
    const std::string_view right = as_view(b);
    const int order =
        left.substr(0, left.size() - kNumberBytes).compare(right.substr(0, right.size() - kNumberBytes));
    if (order != 0) return order;
    const std::uint64_t left_number = ByteReader(left.substr(left.size() - kNumberBytes)).u64();
    const std::uint64_t right_number = ByteReader(right.substr(right.size() - kNumberBytes)).u64();
    return left_number > right_number ? -1 : left_number < right_number ? 1 : 0;
  }
  const char* Name() const override { return "raft.TableOrder"; }
  void FindShortestSeparator(std::string* /*start*/, const leveldb::Slice& /*limit*/) const override {}
  void FindShortSuccessor(std::string* /*key*/) const override {}
};

/// Replaces a table by one with the entries of its intact blocks, or removes it if there are none.
Result<void> rebuild_table(leveldb::Env& env, const std::string& path) {
  std::string file;
  RETURN_IF_ERROR(to_result(leveldb::ReadFileToString(&env, path, &file), path));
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

}  // namespace

Result<std::unique_ptr<leveldb::DB>> salvage_database(leveldb::Env& env, const std::string& path) {
  std::vector<std::string> names;
  RETURN_IF_ERROR(to_result(env.GetChildren(path, &names), path));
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
    } else if (number && !check_table(env, file)) {
      RETURN_IF_ERROR(rebuild_table(env, file));
    }
  }
  const leveldb::Options options = database_options(&env);
  // Converts the log files to tables, and writes a new MANIFEST with all tables.
  RETURN_IF_ERROR(to_result(leveldb::RepairDB(path, options), path));
  for (const std::string& name : names) {
    if (name.ends_with(".log")) RETURN_IF_ERROR(to_result(env.RemoveFile(path + "/" + name), path));
  }
  leveldb::DB* opened = nullptr;
  const leveldb::Status status = leveldb::DB::Open(options, path, &opened);
  std::unique_ptr<leveldb::DB> database(opened);
  RETURN_IF_ERROR(to_result(status, path));
  return database;
}

}  // namespace raft
