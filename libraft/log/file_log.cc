#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/prefetch.h"
#include "libraft/disk/database.h"
#include "libraft/disk/disk_env.h"
#include "libraft/disk/member_env.h"
#include "libraft/log/log_files.h"
#include "libraft/log/log_store.h"
#include "libraft/log/record.h"
#include "libraft/log/recover.h"
#include "libraft/log/segment.h"
#include "libraft/log/segment_worker.h"

namespace raft {
namespace {

/// How much of the log is read at once.
constexpr std::size_t kReadBytesMin = 64U << 10U;
constexpr std::size_t kReadBytesMax = 1U << 20U;
/// A larger buffer was needed for a large batch, and is not kept.
constexpr std::size_t kKeptBytesMax = 4U << 20U;

/// Keeps other processes from opening the log, also while the root database is closed: holds its lock, and
/// lends it to LevelDB.
class LockedEnv final : public leveldb::EnvWrapper {
 public:
  LockedEnv(leveldb::Env& env, leveldb::FileLock* lock) : leveldb::EnvWrapper(&env), lock_(lock) {}
  ~LockedEnv() override { target()->UnlockFile(lock_); }

  leveldb::Status LockFile(const std::string& /*path*/, leveldb::FileLock** lock) override {
    *lock = lock_;
    return leveldb::Status::OK();
  }
  leveldb::Status UnlockFile(leveldb::FileLock* /*lock*/) override { return leveldb::Status::OK(); }

 private:
  leveldb::FileLock* const lock_;
};

class FileLog final : public LogStore {
 public:
  FileLog(std::unique_ptr<leveldb::Env> owned_env, std::shared_ptr<DescriptorWait> wait, LogOptions options,
          leveldb::FileLock* lock)
      : wait_(std::move(wait)),
        owned_env_(std::move(owned_env)),
        options_(std::move(options)),
        root_env_(*options_.env, lock) {}
  ~FileLog() override { wait_->suspend(); }

  [[nodiscard]] DescriptorWait* descriptor_wait() const override { return wait_.get(); }

  /// Verifies the log or creates it, and prepares it for the first write.
  Result<void> start();

  [[nodiscard]] const LogState& initial_state() const override { return initial_state_; }
  [[nodiscard]] Result<void> append(const LogBatch& batch) override;
  [[nodiscard]] Result<std::vector<Entry>> read(Index first, Index last,
                                                std::size_t bytes_max) const override;
  [[nodiscard]] Result<void> truncate_prefix(EntryId base) override;
  [[nodiscard]] Result<void> keep_term_starts(const std::vector<TermStart>& starts) override;

 private:
  [[nodiscard]] Result<std::vector<EntryRecord>> read_records(Index first, Index last,
                                                              std::size_t bytes) const;
  Result<LoadedLog> load();
  void initialise();
  [[nodiscard]] std::string terms_path() const { return options_.path + "/TERMS"; }
  Result<void> load_term_starts();
  Result<void> open_root();
  Result<void> close_root_to_older_releases();
  Result<void> start_segment(std::uint64_t last_written);
  Result<void> remove_unlisted_segments();
  Result<void> mark_root(bool clear);
  Result<void> begin_batch();
  void remove_entries(Index first, Index last);
  std::uint64_t add_entry(const Entry& entry, std::uint64_t previous_hash);
  Result<void> replace_suffix(Index first, StateRecord& state);
  Result<void> add_entries(const std::vector<Entry>& entries, StateRecord& state);
  Result<void> commit(StateRecord state);
  void prepare_segment_if_due();
  Result<void> remember_error(Result<void> result);

  const std::shared_ptr<DescriptorWait> wait_;     // shared with owned_env_
  const std::unique_ptr<leveldb::Env> owned_env_;  // null if the caller provides the Env
  const LogOptions options_;
  LockedEnv root_env_;
  std::unique_ptr<leveldb::DB> root_;  // null if the log did not need it when it was opened
  std::unique_ptr<LogFiles> files_;
  LogState initial_state_;

  // Used by the writer thread only. The buffers are reused, so that a batch needs no allocation once they
  // have grown.
  StateRecord state_;
  StoredProgress stored_;
  bool segment_lacks_progress_ = false;  // the next batch must contain stored_
  std::vector<TermStart> kept_terms_;    // the content of their file
  std::unique_ptr<Segment> segment_;
  std::unique_ptr<Segment> full_;  // its predecessor, until the first write
  std::optional<SegmentWorker> worker_;
  std::optional<leveldb::WriteBatch> batch_{std::in_place};
  std::string record_;
  std::vector<std::pair<std::size_t, std::size_t>> records_;  // begin and end of each entry in batch_
  std::vector<RecordPart> places_;
  std::optional<Error> failed_;
};

Result<LoadedLog> FileLog::load() {
  auto loaded = load_log(*options_.env, options_.path);
  if (loaded || loaded.error().code != ErrorCode::kNotFound) return loaded;
  RETURN_IF_ERROR(open_root());
  root_.reset();
  return load_log(*options_.env, options_.path);
}

Result<void> FileLog::start() {
  ASSIGN_OR_RETURN(LoadedLog loaded, load());
  const bool is_new = loaded.recovered.is_new;
  initial_state_ = std::move(loaded.recovered.state);
  state_ = loaded.recovered.record;
  files_ = std::move(loaded.files);
  files_->use_root(nullptr);
  loaded.root.reset();
  if (is_new) initialise();
  stored_ = initial_state_.stored;
  segment_lacks_progress_ = stored_ != StoredProgress();
  RETURN_IF_ERROR(load_term_starts());
  if (loaded.last_written == kRootSegment || !loaded.root_is_marked) RETURN_IF_ERROR(open_root());
  if (!is_new && !loaded.root_is_marked) RETURN_IF_ERROR(close_root_to_older_releases());
  RETURN_IF_ERROR(start_segment(loaded.last_written));
  const bool needs_root = files_->numbers().front() == kRootSegment;
  const bool clears_root = !needs_root && loaded.root_has_records;
  if (root_ == nullptr && (needs_root || clears_root)) RETURN_IF_ERROR(open_root());
  if (clears_root || is_new) RETURN_IF_ERROR(mark_root(clears_root));
  if (!needs_root) root_.reset();
  files_->use_root(root_.get());
  RETURN_IF_ERROR(remove_unlisted_segments());
  worker_.emplace(*options_.env, options_.path, files_->numbers(), options_.has_segment_thread);
  return worker_->start();
}

void FileLog::initialise() {
  state_.hard_state.term = options_.first_base.term;
  state_.base = options_.first_base;
  state_.last = options_.first_base.index;
  initial_state_ = log_without_entries(state_).state;
}

/// The file is ahead of the base if the truncation for which it was written did not happen.
Result<void> FileLog::load_term_starts() {
  if (!options_.env->FileExists(terms_path())) return {};
  ASSIGN_OR_RETURN(const std::string bytes, read_file(*options_.env, terms_path()));
  kept_terms_ = decode_term_starts(bytes);
  const auto ahead =
      std::ranges::find_if(kept_terms_, [&](const TermStart& one) { return one.index > state_.base.index; });
  initial_state_.term_starts.insert(initial_state_.term_starts.begin(), kept_terms_.begin(), ahead);
  return {};
}

Result<void> FileLog::keep_term_starts(const std::vector<TermStart>& starts) {
  if (failed_) return fail(*failed_);
  if (starts == kept_terms_) return {};
  kept_terms_ = starts;
  return remember_error(
      replace_file(*options_.env, terms_path(), terms_path() + ".new", encode_term_starts(starts)));
}

/// LevelDB copies the log files to a table, which makes them durable even if the last process has not synced
/// them.
Result<void> FileLog::open_root() {
  root_.reset();
  ASSIGN_OR_RETURN(
      root_, open_database(database_options(&root_env_), options_.path, LogRecoveryMode::kTolerateTornTail));
  return {};
}

/// Converts a log that is a single database, whose entries stay where they are. It must be marked before a
/// segment is written: an older release would append to it, and that segment would hide those entries.
Result<void> FileLog::close_root_to_older_releases() {
  RETURN_IF_ERROR(
      write_segment_list(*options_.env, options_.path, {.numbers = files_->numbers(), .sequence = 0}));
  return mark_root(false);
}

/// Replaces the segment that was written last by a new one with the same entries. The page cache may contain
/// records that the last process has not synced, or whose sync has failed. They count as durable only after
/// this. It also drops a torn write, and keeps restarts from adding segments.
Result<void> FileLog::start_segment(std::uint64_t last_written) {
  leveldb::Env& env = *options_.env;
  // The list may not be durable either, and unlisted segments are about to be removed.
  ASSIGN_OR_RETURN(const auto old_list, read_segment_list(env, options_.path));
  if (old_list) RETURN_IF_ERROR(write_segment_list(env, options_.path, *old_list));
  RETURN_IF_ERROR(remove_unlisted_segments());
  ASSIGN_OR_RETURN(segment_, Segment::create(env, options_.path, files_->numbers().back() + 1));
  // Segments that are dropped here may have deleted entries of older ones that remain.
  batch_->Delete(entry_key(state_.last.next()));
  const auto first =
      last_written == kRootSegment ? std::nullopt : files_->find(state_.base.index.next(), last_written);
  for (Index next = first.value_or(state_.last.next()); next <= state_.last;) {
    ASSIGN_OR_RETURN(const auto records, read_records(next, state_.last, kReadBytesMax));
    for (const EntryRecord& record : records) add_entry(record.entry, record.previous_hash);
    next = next + records.size();
  }
  files_->begin_file(segment_->number(), segment_->content());
  RETURN_IF_ERROR(commit(state_));
  files_->remove_files(state_.base.index, false);
  return write_segment_list(env, options_.path, {.numbers = files_->numbers(), .sequence = state_.sequence});
}

/// Removes segments that are no longer needed, or whose creation was interrupted.
Result<void> FileLog::remove_unlisted_segments() {
  const std::vector<std::uint64_t> listed = files_->numbers();
  ASSIGN_OR_RETURN(const auto found, segment_directories(*options_.env, options_.path));
  for (const std::uint64_t number : found) {
    if (std::ranges::binary_search(listed, number)) continue;
    RETURN_IF_ERROR(destroy_segment(*options_.env, options_.path, number));
  }
  return {};
}

/// Sets the version of the root database, so that older programs refuse the log. With `clear`, also deletes
/// all other rows and frees their space, which takes too long for a running member.
Result<void> FileLog::mark_root(bool clear) {
  leveldb::WriteBatch batch;
  if (clear) {
    const std::unique_ptr<leveldb::Iterator> row(root_->NewIterator(read_options()));
    for (row->SeekToFirst(); row->Valid(); row->Next()) batch.Delete(row->key());
    RETURN_IF_ERROR(to_result(row->status(), options_.path));
  }
  batch.Put(std::string(kVersionKey), std::string(1, static_cast<char>(kSegmentedFormat)));
  RETURN_IF_ERROR(write_synced(*root_, batch, options_.path));
  if (clear) root_->CompactRange(nullptr, nullptr);
  return {};
}

Result<void> FileLog::remember_error(Result<void> result) {
  if (!result) failed_ = result.error();
  if (!result && options_.failed) options_.failed();
  return result;
}

/// Continues with the next segment if it is ready. Until then, the full one keeps growing.
Result<void> FileLog::begin_batch() {
  if (segment_->bytes() >= Segment::kBytesMax) {
    worker_->prepare(state_.sequence);
    worker_->wait();
  }
  ASSIGN_OR_RETURN(std::unique_ptr<Segment> next, worker_->take());
  if (next == nullptr) return {};
  full_ = std::exchange(segment_, std::move(next));
  segment_lacks_progress_ = stored_ != StoredProgress();
  files_->begin_file(segment_->number(), segment_->content());
  return {};
}

void FileLog::prepare_segment_if_due() {
  if (segment_->bytes() >= options_.file_bytes) worker_->prepare(state_.sequence);
}

Result<std::vector<EntryRecord>> FileLog::read_records(Index first, Index last, std::size_t bytes) const {
  auto records = files_->read(first, last, bytes);
  if (!records) records.error().where.insert(0, options_.path + ": ");
  if (!records && options_.failed) options_.failed();
  return records;
}

void FileLog::remove_entries(Index first, Index last) {
  for (Index index = first; index <= last; index = index.next()) batch_->Delete(entry_key(index));
}

/// Returns the hash of the entry.
std::uint64_t FileLog::add_entry(const Entry& entry, std::uint64_t previous_hash) {
  record_.clear();
  const std::uint64_t hash = encode_entry(entry, previous_hash, record_);
  batch_->Put(entry_key(entry.index), record_);
  const std::size_t end = batch_->ApproximateSize();  // a batch ends with the value that was added last
  records_.emplace_back(end - record_.size(), end);
  return hash;
}

Result<void> FileLog::replace_suffix(Index first, StateRecord& state) {
  RAFT_CHECK(first > state.base.index);
  remove_entries(first, state.last);
  state.last = first.previous();
  if (state.last == state.base.index) {
    state.last_hash = state.base_hash;
    return {};
  }
  ASSIGN_OR_RETURN(const auto kept, read_records(state.last, state.last, 0));
  state.last_hash = kept.front().hash;
  return {};
}

Result<void> FileLog::add_entries(const std::vector<Entry>& entries, StateRecord& state) {
  if (entries.empty()) return {};
  if (entries.front().index <= state.last) RETURN_IF_ERROR(replace_suffix(entries.front().index, state));
  for (const Entry& entry : entries) prefetch_beginning(entry.bytes());
  for (const Entry& entry : entries) {
    RAFT_CHECK(entry.index == state.last.next());
    state.last_hash = add_entry(entry, state.last_hash);
    state.last = entry.index;
  }
  return {};
}

/// Writes and syncs the batch with the new state record. That comes last, because it ends with the end mark.
Result<void> FileLog::commit(StateRecord state) {
  if (std::exchange(segment_lacks_progress_, false))
    batch_->Put(state_key(kProgressSequence), encode_stored_progress(stored_));
  state.sequence = state_.sequence + 1;
  record_.clear();
  encode_state(state, record_);
  batch_->Put(state_key(state.sequence), record_);
  places_.clear();
  ASSIGN_OR_RETURN(const std::uint64_t begin, segment_->write(*batch_));
  // Not earlier: its write buffer would be the top of the heap, which malloc returns to the kernel, and every
  // page of the next buffer would cost a page fault.
  if (full_ != nullptr) worker_->close(std::move(full_));
  for (const auto& [from, to] : records_) places_.push_back(record_part(begin, from, to));
  files_->add(state.last.next() - places_.size(), places_);
  state_ = state;
  if (batch_->ApproximateSize() > kKeptBytesMax) {
    batch_.emplace();
    std::string().swap(record_);
  }
  batch_->Clear();
  records_.clear();
  return {};
}

Result<void> FileLog::append(const LogBatch& batch) {
  if (failed_) return fail(*failed_);
  if (!batch.hard_state && batch.entries.empty() && !(batch.commit_alone && batch.commit)) return {};
  const auto begin = std::chrono::steady_clock::now();
  StateRecord state = state_;
  if (batch.hard_state) state.hard_state = *batch.hard_state;
  if (batch.commit) state.commit = batch.commit;
  if (batch.stored) {
    stored_ = *batch.stored;
    segment_lacks_progress_ = true;
  }
  Result<void> written = begin_batch();
  if (written) written = add_entries(batch.entries, state);
  if (written) written = commit(state);
  if (written && options_.appended) options_.appended(std::chrono::steady_clock::now() - begin);
  if (written) prepare_segment_if_due();
  return remember_error(std::move(written));
}

Result<std::vector<Entry>> FileLog::read(Index first, Index last, std::size_t bytes_max) const {
  std::vector<Entry> entries;
  std::size_t bytes = 0;
  std::optional<std::uint64_t> previous_hash;
  for (Index next = first; next <= last;) {
    ASSIGN_OR_RETURN(auto records,
                     read_records(next, last, std::clamp(bytes_max, kReadBytesMin, kReadBytesMax)));
    for (EntryRecord& record : records) {
      if (previous_hash && record.previous_hash != *previous_hash) {
        if (options_.failed) options_.failed();
        return fail(ErrorCode::kCorruption, options_.path + ": entry " + std::to_string(next.value()),
                    "does not follow the previous entry");
      }
      previous_hash = record.hash;
      bytes += record.entry.bytes().size();
      if (!entries.empty() && bytes > bytes_max) return entries;
      entries.push_back(std::move(record.entry));
      next = next.next();
    }
  }
  return entries;
}

Result<void> FileLog::truncate_prefix(EntryId base) {
  if (failed_) return fail(*failed_);
  if (base.index <= state_.base.index) return {};
  RETURN_IF_ERROR(remember_error(begin_batch()));
  StateRecord state = state_;
  state.base = base;
  bool kept = false;  // the base is an entry of this log, so the entries after it are kept
  if (base.index <= state.last) {
    auto entry = read_records(base.index, base.index, 0);
    if (!entry) return remember_error(fail(std::move(entry.error())));
    kept = entry->front().entry.term == base.term;
    state.base_hash = entry->front().hash;
  }
  if (!kept) {
    // A snapshot replaces the whole log, and a new hash chain begins after it.
    remove_entries(base.index.next(), state.last);
    state.base_hash = 0;
    state.last = base.index;
    state.last_hash = 0;
  }
  if (state.commit) state.commit = std::clamp(*state.commit, base.index, state.last);
  // From then on, the entries up to the new base are ignored.
  RETURN_IF_ERROR(remember_error(commit(state)));
  if (auto numbers = files_->remove_files(base.index, true); !numbers.empty())
    worker_->remove(std::move(numbers), state_.sequence);
  prepare_segment_if_due();
  return {};
}

}  // namespace

Result<std::unique_ptr<LogStore>> open_log_store(const LogOptions& options) {
  LogOptions own = options;
  const auto wait = std::make_shared<DescriptorWait>();
  std::unique_ptr<leveldb::Env> env;
  if (own.env == nullptr) {
    env = make_member_env({}, wait);
    own.env = env.get();
  }
  own.file_bytes = std::min<std::size_t>(own.file_bytes, Segment::kBytesMax / 2);
  RETURN_IF_ERROR(to_result(own.env->CreateDir(own.path), own.path));
  leveldb::FileLock* lock = nullptr;
  RETURN_IF_ERROR(to_result(own.env->LockFile(own.path + "/LOCK", &lock), own.path));
  auto log = std::make_unique<FileLog>(std::move(env), wait, std::move(own), lock);
  RETURN_IF_ERROR(log->start());
  wait->resume();
  return log;
}

}  // namespace raft
