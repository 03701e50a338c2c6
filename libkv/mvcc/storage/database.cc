#include "libkv/mvcc/storage/database.h"

#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <set>
#include <vector>

#include "libkv/mvcc/storage/generations.h"
#include "libraft/disk/database.h"
#include "libraft/disk/file_names.h"
#include "libraft/disk/overlay_env.h"
#include "libraft/disk/pooled_rows.h"
#include "libraft/disk/tables.h"

namespace kv {
namespace {

/// A running member removes a few generations in a second at most, and pinning takes milliseconds.
constexpr int kPinAttemptsMax = 100;

}  // namespace

Database::Database(leveldb::Env* env, std::string path) : env_(env), path_(std::move(path)) {}

Database::~Database() = default;

raft::Result<std::unique_ptr<Database>> Database::open(leveldb::Env* env, const std::string& path,
                                                       std::size_t write_buffer_bytes, Access access) {
  auto database = std::make_unique<Database>(env, path);
  std::optional<leveldb::WriteBatch> rewrite;
  if (access == Access::kWrite) {
    ASSIGN_OR_RETURN(rewrite, raft::rewrite_of_split_keys(*env, path, raft::LogRecoveryMode::kPointInTime));
  } else {
    database->pinned_ = std::make_unique<raft::OverlayEnv>(env);
    env = database->env_ = database->pinned_.get();
    RETURN_IF_ERROR(pin_database(*database->pinned_, path));
  }
  // Older releases cannot salvage compressed tables.
  ASSIGN_OR_RETURN(database->root_,
                   open_leveldb(*env, path, access, write_buffer_bytes, leveldb::kNoCompression));
  database->generations_ = std::make_unique<Generations>(env, path, database->root_, write_buffer_bytes);
  if (rewrite) {
    RETURN_IF_ERROR(database->write_to_root(*rewrite));
    RETURN_IF_ERROR(database->sync());
  }
  if (auto opened = database->generations_->open(access); !opened)
    return raft::fail(database->explain(std::move(opened.error())));
  return database;
}

raft::Result<std::optional<std::string>> Database::get(std::string_view key) const {
  if (!is_history(key)) {
    auto value = snapshot()->get(key);
    return value ? value : raft::fail(explain(value.error()));
  }
  if (auto held = held_.get(key)) return held;
  const auto generations = generations_->list();
  const Generation& generation = (*generations)[generation_of(*generations, key)];
  std::string value;
  const leveldb::Status status =
      raft::PooledRows::get(*generation.rows, generation.rows != root_, key, value);
  if (status.IsNotFound() || generation.usage->is_dead(key)) return std::optional<std::string>();
  RETURN_IF_ERROR(check_status(status, key));
  return std::optional<std::string>(std::move(value));
}

std::optional<std::string> Database::get_unverified(std::string_view key) const {
  if (auto held = held_.get(key)) return held;
  leveldb::ReadOptions options = raft::scan_options();
  options.verify_checksums = false;
  const auto generations = generations_->list();
  std::string value;
  if (!(*generations)[generation_of(*generations, key)].rows->Get(options, slice(key), &value).ok())
    return std::nullopt;
  return value;
}

std::unique_ptr<DatabaseSnapshot> Database::snapshot(std::shared_ptr<const void> owner) const {
  return std::make_unique<DatabaseSnapshot>(generations_->read_all(), path_, std::move(owner));
}

raft::Error Database::explain(raft::Error error, std::string_view near) const {
  if (error.code != raft::ErrorCode::kCorruption) return generations_->damage().add(std::move(error));
  const auto generations = generations_->list();
  const std::size_t count = generations->size();
  const std::size_t first = is_history(near) ? generation_of(*generations, near) : 0;
  auto intact = raft::check_tables(*env_, path_, root_.get());
  for (std::size_t i = 0; intact && i < count; ++i) {
    const Generation& one = (*generations)[(first + i) % count];
    if (one.rows != root_)
      intact = raft::check_tables(*env_, generation_path(path_, one.number), one.rows.get());
  }
  const bool names_table = !intact && intact.error().code == raft::ErrorCode::kCorruption;
  generations_->damage().add(names_table ? intact.error() : error);
  return intact ? error : intact.error();
}

std::optional<raft::Error> Database::take_damage() const {
  return generations_->damage().take();
}

raft::Result<void> Database::check_status(const leveldb::Status& status, std::string_view near) const {
  if (status.ok()) return {};
  return raft::fail(explain(raft::database_error(status, path_), near));
}

raft::Result<void> Database::write(RowBatch& batch) {
  RETURN_IF_ERROR(generations_->write(batch));
  batch.clear();
  return {};
}

void Database::hold(RowBatch& batch) {
  held_.add(batch);
  batch.clear();
}

raft::Result<void> Database::write_held() {
  RowBatch batch = held_.oldest();
  RETURN_IF_ERROR(generations_->write(batch));
  held_.remove_oldest();
  return {};
}

raft::Result<void> Database::write_to_root(leveldb::WriteBatch& batch) {
  return raft::to_result(root_->Write({}, &batch), path_);
}

raft::Result<void> Database::sync() {
  return generations_->sync();
}

/// The new format comes first, so that an older program never takes the root for the whole state.
raft::Result<void> Database::use_generations() {
  if (generations_->have_begun()) return {};
  ASSIGN_OR_RETURN(const auto stored, get(kFormatKey));
  leveldb::WriteBatch batch;
  if (stored) batch.Put(slice(kFormatKey), std::string(1, static_cast<char>(kGenerationsFormat)));
  RETURN_IF_ERROR(write_to_root(batch));
  return generations_->begin();
}

std::uint8_t Database::format() const {
  return generations_->have_begun() ? kGenerationsFormat : kStateFormat;
}

Database::Size Database::size() const {
  std::vector<std::string> files;
  if (!env_->GetChildren(path_, &files).ok()) files.clear();  // the tables in use still count
  const auto tables = raft::tables_in_use(*root_);
  Size size{.unused = generations_->replaced_bytes() + generations_->copied_bytes()};
  for (const auto generations = generations_->list(); const Generation& one : *generations) {
    const auto rows = one.usage->size();
    size.used += rows.bytes;
    if (one.rows != root_) size.dead += rows.dead;
  }
  for (const auto& [number, bytes] : tables) size.used += bytes;
  for (const std::string& file : files) {
    const auto table = raft::table_number(file);
    if (file == "." || file == ".." || file.starts_with(kSavedIndexName) ||
        file.starts_with(raft::kGenerationPrefix) || (table && tables.contains(*table)))
      continue;
    std::uint64_t bytes = 0;
    // A file that LevelDB has just deleted counts as empty.
    if (env_->GetFileSize(path_ + "/" + file, &bytes).ok()) (table ? size.unused : size.used) += bytes;
  }
  size.used -= std::min(size.used, generations_->replaced_bytes(Generation::kRoot));
  last_bytes_on_disk_ = size.used;
  return size;
}

std::vector<std::string> Database::directories() const {
  std::vector<std::string> paths{path_};
  for (const auto generations = generations_->list(); const Generation& one : *generations) {
    if (one.rows != root_) paths.push_back(generation_path(path_, one.number));
  }
  return paths;
}

RowCursor::RowCursor(const Database& database, std::string_view prefix, std::string_view from)
    : database_(database),
      prefix_(prefix),
      from_(from),
      held_(is_history(prefix) ? database.held_.read() : nullptr),
      rows_(is_history(prefix) ? database.generations_->read_history() : database.generations_->read_all()) {
  seek(std::max(prefix, from));
}

/// A reader may give up at the gap that a skipped block leaves. The database must still learn of the damage.
RowCursor::~RowCursor() {
  static_cast<void>(status());
}

std::string_view RowCursor::value() const {
  return is_in_held_ ? held_->row()->value : view(rows_->value());
}

void RowCursor::next() {
  is_in_held_ ? held_->next() : rows_->Next();
  read_key();
}

void RowCursor::seek(std::string_view target) {
  if (held_) held_->seek(target);
  is_in_held_ = held_ && held_->covers(target);
  if (!is_in_held_) rows_->Seek(slice(target));
  read_key();
}

void RowCursor::read_key() {
  std::string_view key = !is_in_held_ && rows_->Valid() ? view(rows_->key()) : std::string_view();
  is_in_held_ = is_in_held_ || (held_ && (key.empty() || held_->covers(key)));
  if (is_in_held_) key = held_->row() != nullptr ? held_->row()->key : std::string_view();
  key_ = key.starts_with(prefix_) ? key : std::string_view();
}

raft::Result<void> RowCursor::status() const {
  return database_.check_status(rows_->status(), from_);
}

std::string generation_path(const std::string& path, std::uint64_t number) {
  return number == Generation::kRoot ? path
                                     : path + "/" + raft::numbered_name(raft::kGenerationPrefix, number, "");
}

raft::Result<std::vector<std::uint64_t>> generation_numbers(leveldb::Env& env, const std::string& path) {
  std::vector<std::string> names;
  const leveldb::Status listed = env.GetChildren(path, &names);
  if (!listed.IsNotFound()) RETURN_IF_ERROR(raft::to_result(listed, path));
  std::set<std::uint64_t> numbers;
  for (const std::string_view name : names) {  // an Env in memory lists the files in the directories
    const auto number = raft::file_number(name.substr(0, name.find('/')), raft::kGenerationPrefix, "");
    if (number > Generation::kRoot) numbers.insert(*number);
  }
  return std::vector(numbers.begin(), numbers.end());
}

/// The root comes first, as it must not be newer than the history. What it lists then exists, unless a
/// generation is removed meanwhile.
raft::Result<void> pin_database(raft::OverlayEnv& env, const std::string& path) {
  leveldb::Env& disk = *env.target();
  const auto is_gone = [&](std::uint64_t number) {
    return !raft::database_exists(disk, generation_path(path, number));
  };
  const auto pin = [&](std::uint64_t number) {
    const leveldb::Status status = env.pin(generation_path(path, number));
    return status.IsNotFound() ? raft::Result<void>() : raft::to_result(status, path);
  };
  for (int attempt = 0; attempt < kPinAttemptsMax; ++attempt) {
    ASSIGN_OR_RETURN(auto before, generation_numbers(disk, path));
    std::erase_if(before, is_gone);
    RETURN_IF_ERROR(pin(Generation::kRoot));
    ASSIGN_OR_RETURN(const auto numbers, generation_numbers(disk, path));
    for (const std::uint64_t number : numbers) RETURN_IF_ERROR(pin(number));
    if (std::ranges::none_of(before, is_gone)) return {};
    env.unpin(path);
  }
  return raft::fail(raft::ErrorCode::kIo, path, "changes too often to be read");
}

raft::Result<void> remove_database(leveldb::Env& env, const std::string& path) {
  std::vector<std::string> files;
  const leveldb::Status listed = env.GetChildren(path, &files);
  if (listed.IsNotFound()) return {};
  RETURN_IF_ERROR(raft::to_result(listed, path));
  std::erase_if(files, [](const std::string& file) {
    return file == "." || file == ".." || file.starts_with(raft::kGenerationPrefix);
  });
  std::stable_partition(files.begin(), files.end(),
                        [](const std::string& file) { return file == "CURRENT"; });
  for (const std::string& file : files) {
    RETURN_IF_ERROR(raft::to_result(env.RemoveFile(path + "/" + file), path + "/" + file));
  }
  ASSIGN_OR_RETURN(const auto numbers, generation_numbers(env, path));
  for (const std::uint64_t number : numbers)
    RETURN_IF_ERROR(remove_database(env, generation_path(path, number)));
  // An empty directory that remains does no harm.
  env.RemoveDir(path);
  return {};
}

}  // namespace kv
