#include "libkv/mvcc/storage/sealed_generation.h"

#include <algorithm>
#include <utility>

#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"

namespace kv {

raft::Result<SealedFiles> SealedFiles::of(std::string manifest, const std::string& where) {
  ASSIGN_OR_RETURN(const raft::Manifest decoded, raft::decode_manifest(manifest, where));
  SealedFiles files{.manifest = std::move(manifest), .log = decoded.oldest_log, .tables = {}};
  for (const auto& [number, file] : decoded.tables) files.tables.push_back({number, file});
  std::ranges::sort(files.tables, {}, [](const SealedTable& table) { return table.file.first_key; });
  bool is_valid = !decoded.torn_end && !files.tables.empty();
  std::string_view before;
  for (const auto& [number, file] : files.tables) {
    is_valid = is_valid && file.bytes > 0 && file.bytes <= kSealedTableBytesMax && file.first_key > before;
    before = file.last_key;
  }
  if (!is_valid)
    return raft::fail(raft::ErrorCode::kCorruption, where, "does not describe a sealed generation");
  return files;
}

raft::Result<void> SealedFiles::create(leveldb::Env& env, const std::string& directory) const {
  const std::string name = "MANIFEST-000001";
  RETURN_IF_ERROR(raft::write_synced_file(env, directory + "/" + name, manifest));
  RETURN_IF_ERROR(raft::write_synced_file(env, directory + "/" + raft::numbered_name("", log, ".log"), ""));
  return raft::replace_file(env, directory + "/CURRENT", directory + "/000001.dbtmp", name + "\n");
}

raft::Result<void> read_table_file(leveldb::Env& env, const std::string& path, std::uint64_t bytes,
                                   std::string& content) {
  if (!env.FileExists(path)) return raft::fail(raft::ErrorCode::kCorruption, path, "is missing");
  ASSIGN_OR_RETURN(const auto file, raft::open_for_reading(env, path));
  content.resize(bytes);
  leveldb::Slice read;
  RETURN_IF_ERROR(raft::to_result(file->Read(0, bytes, &read, content.data()), path));
  if (read.data() != content.data()) content = raft::as_view(read);
  content.resize(read.size());
  return {};
}

}  // namespace kv
