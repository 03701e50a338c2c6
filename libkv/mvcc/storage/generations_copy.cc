// Releases the space of dead rows: replaces generations by a copy of their live rows.
#include <leveldb/env.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "libkv/mvcc/storage/generations.h"
#include "libraft/base/check.h"
#include "libraft/disk/budget.h"
#include "libraft/disk/database.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/space.h"
#include "libraft/disk/table_writer.h"
#include "libraft/disk/tables.h"

namespace kv {
namespace {

constexpr std::uint64_t kCopyBatchBytes = 256U << 10U;
/// One step of rewriting the root needs less than this.
constexpr std::uint64_t kRootStepBytesMax = 128U << 20U;
/// The indexes and checksums of a table add less than this part to its rows.
constexpr std::uint64_t kTableOverheadShare = 16;

std::uint64_t as_tables(std::uint64_t row_bytes) {
  return row_bytes + row_bytes / kTableOverheadShare;
}

std::uint64_t bytes_in_tables(leveldb::DB& database) {
  std::uint64_t total = 0;
  for (const auto& [number, bytes] : raft::tables_in_use(database)) total += bytes;
  return total;
}

std::uint64_t bytes_in_write_buffers(leveldb::DB& database) {
  std::string text;
  std::uint64_t bytes = 0;
  if (database.GetProperty("leveldb.approximate-memory-usage", &text))
    std::from_chars(text.data(), text.data() + text.size(), bytes);
  return bytes;
}

bool is_root(const Generation& generation) {
  return generation.number == Generation::kRoot;
}

}  // namespace

raft::Result<void> Generations::check_room(std::uint64_t bytes) const {
  const std::uint64_t buffered = bytes_in_write_buffers(*list()->back().rows);
  {
    const std::lock_guard lock(mutex_);
    bytes += 2 * waiting_changes_.size();  // in a log file and in a table
  }
  // The write buffer needs no margin, as its table replaces its log file at once.
  const bool fits =
      raft::free_bytes(path_).value_or(UINT64_MAX) >= buffered + raft::budget::needed_for_work(bytes);
  return raft::check_room(path_, fits ? bytes : bytes + buffered);
}

std::uint64_t Generations::root_step_bytes() const {
  return std::min(bytes_in_tables(*root_), kRootStepBytesMax);
}

std::uint64_t Generations::space_to_copy(const Generation& generation) const {
  if (is_root(generation)) return root_step_bytes() + as_tables(2 * raft::budget::kSmallBytes);
  return std::min(as_tables(generation.usage->size().live()), bytes_in_tables(*generation.rows));
}

std::uint64_t Generations::room_for_rows(std::uint64_t other_bytes) const {
  std::uint64_t room = std::min(bytes_max(), raft::budget::kCopyBytesMax);
  while (room > 0 && !check_room(as_tables(room) + other_bytes)) room /= 2;
  return room;
}

/// A generation that does not fit is passed over, as copying others may make room for it.
raft::Result<std::optional<CopyPlan>> Generations::plan(double dead_share_max,
                                                        std::uint64_t ignored_from) const {
  const auto all = list();
  const GenerationSize left_out{.bytes = bytes_max() + 1};  // neither chosen nor merged
  // While a reader keeps replaced generations, a copy releases nothing, so it must leave the reserve free.
  const auto disk = replaced_bytes() > 0 ? raft::disk_space(path_, {}) : std::nullopt;
  const auto check_copy = [&](std::uint64_t bytes) {
    if (!disk || bytes == 0) return check_room(bytes);
    auto checked = check_room(bytes + disk->required);
    if (!checked) checked.error().what.insert(0, "a snapshot that is being read keeps old files: ");
    return checked;
  };
  raft::Result<void> fits;
  std::vector<GenerationSize> sizes;
  for (const Generation& one : std::span(*all).first(all->size() - 1)) {
    const bool must_wait =
        damaged_.contains(one.number) || (is_root(one) && replaced_bytes(Generation::kRoot) > 0);
    if (must_wait && dead_share_max > 0) {
      sizes.push_back(left_out);
    } else if (is_root(one)) {
      fits = check_copy(space_to_copy(one));
      if (fits) return CopyPlan{sizes.size(), sizes.size() + 1};
      sizes.push_back(left_out);
    } else {
      sizes.push_back(one.usage->size());
      if (one.number >= ignored_from) sizes.back().dead = 0;
    }
  }
  const std::uint64_t room = room_for_rows(0);
  while (const auto chosen = plan_copy(sizes, dead_share_max, room)) {
    std::uint64_t bytes = 0;
    for (std::size_t i = chosen->begin; i < chosen->end; ++i) {
      bytes += space_to_copy((*all)[i]);
      sizes[i] = left_out;
    }
    fits = check_copy(bytes);
    if (fits) return chosen;
  }
  RETURN_IF_ERROR(fits);
  return std::nullopt;
}

raft::Error Generations::note_damage(const CopyPlan& failed, const raft::Error& error) {
  const auto all = list();
  for (const Generation& one : std::span(*all).subspan(failed.begin, failed.end - failed.begin)) {
    const auto intact = raft::check_tables(*env_, directory(one), one.rows.get());
    if (intact) continue;
    damaged_.insert(one.number);
    return intact.error();
  }
  damaged_.insert((*all)[failed.begin].number);
  return error;
}

raft::Result<bool> Generations::copy_some(const GoOn& go_on, double dead_share_max,
                                          std::uint64_t ignored_from) {
  ASSIGN_OR_RETURN(const auto chosen, plan(dead_share_max, ignored_from));
  if (!chosen) return false;
  auto replaced = replace(*chosen, go_on);
  {
    const std::lock_guard writing(write_mutex_);
    const std::lock_guard reading(mutex_);
    deleted_during_copy_.reset();
    if (fault_) return raft::fail(*fault_);
  }
  if (!replaced && replaced.error().code == raft::ErrorCode::kCorruption)
    replaced = raft::fail(damage_.add(note_damage(*chosen, replaced.error())));
  if (replaced) replaced = remove_replaced();
  copied_bytes_ = 0;
  RETURN_IF_ERROR(replaced);
  return true;
}

/// The writer only appends generations, so the positions of the plan stay valid.
raft::Result<void> Generations::replace(const CopyPlan& plan, const GoOn& go_on) {
  GenerationList sources;
  std::string end;
  {
    const std::lock_guard writing(write_mutex_);
    const std::lock_guard reading(mutex_);
    RAFT_CHECK(plan.begin < plan.end && plan.end < list_->size());  // never the newest
    RAFT_CHECK(!deleted_during_copy_);                              // one copy at a time
    sources = frozen({&(*list_)[plan.begin], &(*list_)[plan.end]});
    end = (*list_)[plan.end].first;
    deleted_during_copy_.emplace();
  }
  const Generation first = sources.front();
  std::uint64_t live = 0;
  for (const Generation& one : sources) live += is_root(one) ? 0 : one.usage->size().live();
  const std::uint64_t limit =
      is_root(first) ? std::max<std::uint64_t>(room_for_rows(root_step_bytes()), 1) : live;

  const auto pause = [&] {
    if (go_on()) static_cast<void>(stay_ahead_of_writer());  // the checkpoint below meets the same error
  };
  const auto rows = new_state_iterator({.generations = std::make_shared<const GenerationList>(sources),
                                        .last_key = end,
                                        .changes = {},
                                        .while_skipping = pause});
  rows->SeekToFirst();  // also if nothing should be live: the sizes alone are no proof
  ASSIGN_OR_RETURN(std::optional<Generation> copied, copy(*rows, limit, go_on));
  const std::uint64_t bytes = copied ? copied->usage->size().bytes : 0;
  if (!rows->status().ok() || (!is_root(first) && (bytes != live || rows->Valid()))) {
    if (copied) RETURN_IF_ERROR(remove_database(*env_, directory(*copied)));
    RETURN_IF_ERROR(raft::to_result(rows->status(), directory(first)));
    return raft::fail(raft::ErrorCode::kCorruption, directory(first), "has other rows than were written");
  }
  if (rows->Valid()) end = view(rows->key());

  std::vector<Replaced> old;
  const std::lock_guard lock(checkpoint_mutex_);
  RETURN_IF_ERROR(checkpoint([&](GenerationList& generations) {
    RAFT_CHECK(plan.end < generations.size());
    RAFT_CHECK(std::ranges::equal(sources, std::span(generations).subspan(plan.begin, sources.size()), {},
                                  &Generation::number, &Generation::number));
    auto at = generations.begin() + static_cast<std::ptrdiff_t>(plan.begin);
    for (; old.size() < plan.end - plan.begin; at = generations.erase(at))
      old.push_back({*at, is_root(*at) ? std::max<std::uint64_t>(bytes, 1) : at->usage->size().bytes});
    if (rows->Valid())  // the rest of the root
      at = generations.insert(at, {.first = end, .usage = old[0].generation.usage->copy(), .rows = root_});
    if (!copied) return;
    copied->first = first.first;
    for_each_change(*deleted_during_copy_, [&](const RowChange& one) {
      if (one.key >= copied->first && one.key < end) copied->usage->mark_dead(one.key, one.deleted_bytes);
    });
    generations.insert(at, *copied);
  }));
  root_has_copied_rows_ |= is_root(first);
  const std::lock_guard reading(mutex_);
  replaced_.insert(replaced_.end(), old.begin(), old.end());
  return {};
}

raft::Result<std::optional<Generation>> Generations::copy(leveldb::Iterator& rows, std::uint64_t bytes_max,
                                                          const GoOn& go_on) {
  if (!rows.Valid()) return std::nullopt;
  Generation copied{.number = next_number_++, .first = {}};
  auto filled = write_tables(copied, rows, bytes_max, go_on);
  if (filled) filled = open_rows(copied, Database::Access::kRead);
  if (filled) return copied;
  static_cast<void>(remove_database(*env_, directory(copied)));  // otherwise the next start does
  return raft::fail(filled.error());
}

/// The rows are sorted, and nobody reads them meanwhile, so they need neither a write buffer nor a log file.
raft::Result<void> Generations::write_tables(const Generation& copied, leveldb::Iterator& rows,
                                             std::uint64_t bytes_max, const GoOn& go_on) {
  const std::string path = directory(copied);
  RETURN_IF_ERROR(remove_database(*env_, path));  // see create()
  RETURN_IF_ERROR(raft::to_result(env_->CreateDir(path), path));
  const std::uint64_t table_bytes = std::max(write_buffer_bytes_, bytes_max / raft::kManifestTablesMax + 1);
  std::vector<raft::TableFile> tables;
  std::uint64_t finished_bytes = 0;
  RowBatch batch;
  for (std::uint64_t left = bytes_max; rows.Valid() && left > 0;) {
    const std::string file = raft::table_path(path, raft::kFirstTableNumber + tables.size());
    ASSIGN_OR_RETURN(const auto table, raft::TableWriter::create(*env_, file));
    for (const std::uint64_t end = left - std::min(left, table_bytes); rows.Valid() && left > end;) {
      if (!go_on()) return raft::fail(raft::ErrorCode::kCancelled, path_, "was not completely rewritten");
      RETURN_IF_ERROR(stay_ahead_of_writer());
      for (batch.clear(); rows.Valid() && batch.bytes() < std::min(left, kCopyBatchBytes); rows.Next())
        batch.put(view(rows.key()), view(rows.value()));
      // Others may have taken space since the plan was made. The buffer of the file may hold another batch.
      RETURN_IF_ERROR(check_room(batch.bytes() + std::min(table->bytes(), kCopyBatchBytes)));
      RETURN_IF_ERROR(table->add(batch.history));
      copied_bytes_ = finished_bytes + table->bytes();
      copied.usage->add({.bytes = batch.bytes()});
      left -= std::min(left, batch.bytes());
    }
    ASSIGN_OR_RETURN(tables.emplace_back(), table->finish());
    finished_bytes += tables.back().bytes;
  }
  ASSIGN_OR_RETURN(const SealedFiles files, SealedFiles::of(raft::manifest_of_tables(tables), path));
  return files.create(*env_, path);
}

raft::Result<void> Generations::stay_ahead_of_writer() {
  const auto rolled = roll_over(1);
  return !rolled && raft::is_postponed(rolled.error()) ? raft::Result<void>() : rolled;
}

raft::Result<void> Generations::remove_replaced() {
  std::vector<Replaced> unread;
  bool is_root_read = false;
  {
    const std::lock_guard lock(mutex_);
    if (fault_) return raft::fail(*fault_);
    for (Replaced& one : std::exchange(replaced_, {})) {
      const bool is_read = one.generation.usage.use_count() > 1;
      is_root_read |= is_read && is_root(one.generation);
      (is_read || (is_root_read && is_root(one.generation)) ? replaced_ : unread).push_back(std::move(one));
    }
  }
  for (auto& [generation, bytes] : unread) {
    generation.rows.reset();
    if (is_root(generation)) continue;
    RAFT_CHECK(std::ranges::count(*list(), generation.number, &Generation::number) == 0);
    RETURN_IF_ERROR(remove_database(*env_, directory(generation)));
    RETURN_IF_ERROR(stay_ahead_of_writer());
  }
  return root_has_copied_rows_ && !is_root_read ? delete_copied_from_root() : raft::Result<void>();
}

raft::Result<void> Generations::delete_copied_from_root() {
  const auto all = list();
  const auto rest = std::ranges::find_if(*all, is_root);
  const leveldb::Slice begin = slice(kRecordPrefix);
  const leveldb::Slice end = rest == all->end() ? slice(kAfterHistory) : rest->first;
  std::unique_ptr<leveldb::Iterator> rows(root_->NewIterator(raft::scan_options()));
  const auto is_copied = [&] { return rows->Valid() && rows->key().compare(end) < 0; };
  rows->Seek(begin);
  const bool has_any = is_copied();
  if (has_any && !check_room(root_step_bytes())) return {};  // remove_replaced() tries again
  for (leveldb::WriteBatch batch; is_copied(); batch.Clear()) {
    for (; is_copied() && batch.ApproximateSize() < kCopyBatchBytes; rows->Next()) batch.Delete(rows->key());
    RETURN_IF_ERROR(raft::to_result(root_->Write({}, &batch), path_));
  }
  RETURN_IF_ERROR(raft::to_result(rows->status(), path_));
  rows.reset();
  if (has_any) root_->CompactRange(&begin, &end);
  root_has_copied_rows_ = false;
  return {};
}

std::uint64_t Generations::replaced_bytes(std::uint64_t last) const {
  const std::lock_guard lock(mutex_);
  std::uint64_t bytes = 0;
  for (const Replaced& one : replaced_) bytes += one.generation.number <= last ? one.bytes : 0;
  return bytes;
}

}  // namespace kv
