// Takes sealed generations out of one state, and puts them into another (libkv/snapshot/FORMAT.md#copies).
#include <algorithm>
#include <map>
#include <utility>

#include "libkv/mvcc/storage/generations.h"
#include "libraft/disk/database.h"
#include "libraft/disk/table_blocks.h"
#include "libraft/disk/tables.h"

namespace kv {
namespace {

/// A single failure usually has other causes than the files, such as an election.
constexpr int kFailedTransfersMax = 2;

}  // namespace

raft::Result<SealedFiles> Generations::sealed_files(const Generation& generation) const {
  ASSIGN_OR_RETURN(const std::string path, raft::manifest_path(*env_, directory(generation)));
  ASSIGN_OR_RETURN(std::string manifest, raft::read_file(*env_, path));
  ASSIGN_OR_RETURN(SealedFiles files, SealedFiles::of(std::move(manifest), path));
  std::map<std::uint64_t, std::uint64_t> named;
  for (const auto& [number, file] : files.tables) named[number] = file.bytes;
  if (named != raft::tables_in_use(*generation.rows))
    return raft::fail(raft::ErrorCode::kCorruption, path, "does not name the tables that are in use");
  return files;
}

raft::Result<Generations::Split> Generations::split() {
  if (!have_begun() || failed_transfers_ >= kFailedTransfersMax) {
    failed_transfers_ = 0;
    return Split{.sealed = {}, .rest = read_all()};
  }
  GenerationList original;
  GenerationList all;
  StateParts rest;
  rest.owner = this;
  {
    // Between checkpoints, all generations but the newest have their rows in tables.
    const std::lock_guard flushed(checkpoint_mutex_);
    const std::lock_guard lock(mutex_);
    if (fault_) return raft::fail(*fault_);
    original = *list_;
    all = frozen(original);
    rest.last_key = last_key_;
    rest.root.reset(root_->NewIterator(raft::scan_options()));
    rest.changes = waiting_changes_;
  }
  std::deque<SealedGeneration> sealed;
  GenerationSize total;
  for (std::size_t i = 0, end = generation_of(all, rest.last_key); i < end; ++i) {
    if (all[i].number == Generation::kRoot) break;
    auto files = sealed_files(all[i]);
    if (!files && files.error().code == raft::ErrorCode::kIo) return raft::fail(files.error());
    if (!files) break;
    sealed.push_back({.generation = all[i], .files = std::move(*files), .original = original[i].usage});
    total.bytes += all[i].usage->size().bytes;
    total.dead += all[i].usage->size().dead;
  }
  if (total.dead > total.live()) sealed.clear();  // the receiver would rewrite them at once
  const auto count = static_cast<std::ptrdiff_t>(sealed.size());
  rest.generations = std::make_shared<const GenerationList>(all.begin() + count, all.end());
  rest.original = std::make_shared<const GenerationList>(original.begin() + count, original.end());
  return Split{.sealed = std::move(sealed), .rest = new_state_iterator(std::move(rest))};
}

raft::Result<void> Generations::read_sealed(const Generation& generation, const SealedTable& table,
                                            std::string& content) const {
  const std::string path = raft::table_path(directory(generation), table.number);
  auto read = read_table_file(*env_, path, table.file.bytes, content);
  if (read && content.size() != table.file.bytes)
    read = raft::fail(raft::ErrorCode::kCorruption, path, "is truncated");
  if (read) read = raft::verify_table(content, path);
  return read ? read : raft::fail(damage_.add(read.error()));
}

void Generations::end_transfer(bool is_complete) {
  failed_transfers_ = is_complete ? 0 : failed_transfers_ + 1;
}

raft::Result<void> Generations::prepend(
    const std::vector<SealedGeneration>& sealed, const std::string& end,
    const std::function<raft::Result<void>(const std::string&)>& move_table) {
  const auto own = read_history();
  own->Seek(slice(kRecordPrefix));
  RETURN_IF_ERROR(raft::to_result(own->status(), path_));
  if (!have_begun() || !own->Valid() || view(own->key()) < end)
    return raft::fail(raft::ErrorCode::kCorruption, path_, "its rows do not follow the received generations");
  GenerationList earlier;
  for (const SealedGeneration& one : sealed) {
    earlier.push_back(
        {.number = next_number_++, .first = one.generation.first, .usage = one.generation.usage->copy()});
    const std::string path = directory(earlier.back());
    RETURN_IF_ERROR(check_room(0));
    RETURN_IF_ERROR(raft::to_result(env_->CreateDir(path), path));
    for (const SealedTable& table : one.files.tables)
      RETURN_IF_ERROR(move_table(raft::table_path(path, table.number)));
    RETURN_IF_ERROR(one.files.create(*env_, path));
    RETURN_IF_ERROR(open_rows(earlier.back(), Database::Access::kRead));
  }
  const std::lock_guard lock(checkpoint_mutex_);
  return checkpoint([&](GenerationList& generations) {
    generations.front().first = end;
    generations.insert(generations.begin(), earlier.begin(), earlier.end());
  });
}

}  // namespace kv
