// The write side of the store: applies requests, writes them in atomic batches, and publishes a new view
// after each batch.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/export.h"
#include "libkv/mvcc/change.h"
#include "libkv/mvcc/compaction.h"
#include "libkv/mvcc/index/saved_index.h"
#include "libkv/mvcc/read/view_impl.h"
#include "libkv/mvcc/read_view.h"
#include "libkv/mvcc/rows/record.h"
#include "libkv/mvcc/rows/record_check.h"
#include "libkv/mvcc/state_hash.h"
#include "libraft/base/result.h"
#include "libraft/core/types.h"

namespace leveldb {
class Env;
}

namespace raft {
class WriteBehind;
}

namespace kv {

struct StoreOptions {
  leveldb::Env* env = nullptr;  ///< not owned; must outlive the store and its views
  std::string path;
  std::size_t value_cache_bytes = 64U << 20U;
  std::size_t write_buffer_bytes =
      16U << 20U;  ///< data that LevelDB collects in memory before it writes a table file
  /// Rows of other tables (key and value) for a new state. Ignored if the state exists.
  std::vector<std::pair<std::string, std::string>> initial_rows;
  raft::EntryId first;  ///< the last applied entry of a new state
  /// Use the index that Store::save_index() has saved, if there is one. Only the newest records are then read
  /// and verified at once, and the others in compact_some().
  bool use_saved_index = false;
};

/// Where a store publishes its newest view. The owner of the readers shares it, so that readers continue to
/// use it when another store replaces this one.
using PublishedView = std::shared_ptr<Published<ReadView::Impl>>;

/// A key whose lease has changed. 0 means no lease.
struct LeaseChange {
  std::string key;
  std::int64_t from = 0;
  std::int64_t to = 0;
};

/// All changes are made in requests, between begin_request() and end_request(). A request uses at most one
/// revision. commit() stores the changes and makes them visible. Thread: the apply thread; view() and
/// published() may be called on any thread.
class Store {
 public:
  static raft::Result<std::unique_ptr<Store>> open(const StoreOptions& options);
  /// Like open(), for a database that is already open.
  static raft::Result<std::unique_ptr<Store>> open_in(std::unique_ptr<Database> database,
                                                      const StoreOptions& options);
  /// Like open(), if a Recovery has already filled the index of `core` and returned `metadata`.
  static raft::Result<std::unique_ptr<Store>> open_recovered(std::shared_ptr<StoreCore> core,
                                                             StoreMetadata metadata);
  /// Only for open().
  Store(std::shared_ptr<StoreCore> core, StoreMetadata metadata, RowHashes row_hashes,
        std::optional<RecordCheck> unverified);
  KV_EXPORT ~Store();
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  /// From now on, `writes` decides when the files are written. It must outlive the store.
  void write_through(raft::WriteBehind& writes) { writes_behind_ = &writes; }
  /// Sets the time of the following changes (raft::Entry::time). If it is earlier than that of the newest
  /// change, they get the same time as this one.
  void set_time(std::uint64_t time) { time_ = time; }
  /// Frees the parts of the index that readers have released since the last commit, so that the next changes
  /// reuse memory that is still in the processor's cache. Otherwise, commit() does this.
  void free_unused_index() { core_->epochs.sweep(); }
  void begin_request();
  /// Requires a request. The store sets the create revision, the version and the history of the key.
  /// `compressed` is empty, or the same value as compress_value() returns it.
  void put(std::string_view key, std::string value, std::int64_t lease, std::string_view compressed = {});
  /// Requires a request. Returns the number of deleted keys. Each one is a change of its own, in key order.
  std::int64_t delete_range(std::string_view key, std::string_view range_end);
  /// Ends the request. If it changed something, the revision increases by one.
  void end_request();

  /// Reads the current state, including the changes of the current request.
  [[nodiscard]] std::expected<RangeResult, ReadFault> range(const RangeOp& op) const;
  /// The same for a RangeReader. Valid until the next change.
  [[nodiscard]] ReadContext context() const;
  /// The revision that the next change of the current request gets.
  [[nodiscard]] Revision next_change() const { return {metadata_.mark.revision + 1, changes_}; }
  [[nodiscard]] bool exists(std::string_view key) const;
  /// Whether a compaction has discarded this version of a key, even if its record is still stored.
  [[nodiscard]] bool is_compacted(std::string_view key, std::int64_t mod_revision) const;
  /// The newest revision. Includes the current request if it has changed something.
  [[nodiscard]] std::int64_t revision() const;
  [[nodiscard]] std::int64_t compacted_revision() const { return metadata_.mark.compacted; }

  /// Compacts the history (ETCD_API.md#compact). After the next commit, revisions below `revision` cannot be
  /// read any more.
  [[nodiscard]] std::expected<void, KvError> compact(std::int64_t revision);
  /// Writes a row of another table in this batch. `key` must start with the prefix of that table.
  void put_row(std::string_view key, std::string_view value);
  void remove_row(std::string_view key);

  /// Returns the keys whose leases have changed since the last call, in the order of the changes. Used to
  /// update the lease table.
  [[nodiscard]] std::vector<LeaseChange> take_lease_changes() { return std::exchange(lease_changes_, {}); }
  /// Sets which changes of this batch are collected for take_changes().
  void collect(Collect how) { collected_.how = how; }
  /// Returns the changes that were collected since the last call. They must have been committed.
  [[nodiscard]] CollectedChanges take_changes();
  /// Calls `visit` for each key that has a lease, in ascending order.
  void for_each_leased_key(const std::function<void(std::string_view key, std::int64_t lease)>& visit) const;

  /// Writes everything since the last commit atomically, together with `applied`, and publishes it. An error
  /// is final: nothing was published, and the store must not be used any more.
  [[nodiscard]] raft::Result<void> commit(raft::EntryId applied);
  /// Performs one small step of the physical compaction, or verifies some of the records that were not read
  /// when the store was opened. Returns true if another step can follow at once, and false if everything is
  /// done, or while readers of an older view need the records.
  [[nodiscard]] raft::Result<bool> compact_some();
  /// Returns how many such steps keep pace with the writes since the last call.
  [[nodiscard]] std::uint64_t take_owed_steps();
  /// Saves the index for the next start. Does nothing while compacted records are being deleted, or if little
  /// has changed since the index with which the store was opened.
  [[nodiscard]] raft::Result<void> save_index(leveldb::Env& env);
  /// Performs one small step of the same, if it is due: after `interval_bytes` were written, or much more
  /// than the index has if it is larger. Returns true if another step can follow at once.
  [[nodiscard]] raft::Result<bool> save_index_some(leveldb::Env& env,
                                                   std::uint64_t interval_bytes = 128U << 20U);

  [[nodiscard]] raft::EntryId applied() const { return metadata_.mark.applied; }
  /// The time of the newest record, in milliseconds since 1970; 0 if it has none.
  [[nodiscard]] std::uint64_t newest_time() const { return metadata_.newest_time; }
  /// The hash chain over all records written so far. It is the same on all members that have applied the same
  /// entries.
  [[nodiscard]] std::uint64_t chain() const { return metadata_.mark.chain; }
  /// A hash of everything that must be the same on all members: the records, the rows of the other tables,
  /// the revision and the compacted revision. Includes changes that are not committed yet.
  [[nodiscard]] std::uint64_t state_hash() const;
  /// Returns the stored rows whose keys start with `prefix`.
  [[nodiscard]] raft::Result<std::vector<std::pair<std::string, std::string>>> rows(
      std::string_view prefix) const;

  /// The newest published view. Thread: any.
  [[nodiscard]] ReadView view() const { return ReadView(published_->load()); }
  [[nodiscard]] ReadView::Impl::Stats stats() const { return published_->load()->stats(); }
  /// Publishes the current view to `target` now, and all later ones there too. This is how a store replaces
  /// another one.
  void publish_to(PublishedView target);
  [[nodiscard]] const PublishedView& published() const { return published_; }
  /// What the store shares with its readers. The database is closed when the last of them is destroyed.
  [[nodiscard]] const std::shared_ptr<StoreCore>& core() const { return core_; }
  /// Number of epochs that are still read, including the newest.
  [[nodiscard]] std::size_t live_epochs() const { return core_->epochs.live(); }

 private:
  /// Adds the next change of the current request to the batch and the index, and returns its revision. Sets
  /// the create revision, the version and the time in `record`.
  Revision write_change(Record& record);
  /// Adds a change to those for take_changes(). `before` is the current entry of the key; it may be null.
  void collect_change(const Record& record, const Revision& revision, const Entry* before);
  /// Reads the previous values of the collected changes together, so that their waits for the disk overlap.
  [[nodiscard]] raft::Result<void> read_previous();
  void move_values_to_changes();
  /// Adds the record to the batch and to the totals, and returns its size.
  std::uint32_t append_record(const Revision& revision, const Record& record);
  /// Ends the batch with its end mark, writes it and starts the next one.
  [[nodiscard]] raft::Result<void> write_batch();
  [[nodiscard]] raft::Result<void> write_or_hold();
  /// Whether this thread should leave the disk alone.
  [[nodiscard]] bool is_deferring() const;
  void publish();
  void measure(std::uint64_t bytes_written);
  /// Removes compacted versions from the index, for a limited number of keys.
  void compact_index();
  [[nodiscard]] raft::Result<void> delete_records();
  [[nodiscard]] raft::Result<bool> verify_some();
  /// Writes the next part of the saved index. Returns true if another one follows.
  [[nodiscard]] raft::Result<bool> continue_index();
  [[nodiscard]] bool is_loaded_index_recent() const;

  const std::shared_ptr<StoreCore> core_;  // shared with all views
  StoreMetadata metadata_;
  Compaction compaction_;
  RowHashes row_hashes_;
  std::unique_ptr<RowBatch> batch_;
  PendingRecords pending_;
  std::vector<LeaseChange> lease_changes_;
  CollectedChanges collected_;
  std::size_t collected_bytes_ = 0;
  std::vector<std::pair<std::size_t, Revision>>
      unread_previous_;                    // positions in collected_, and their records
  std::optional<RecordCheck> unverified_;  // the records that were not read when the store was opened
  std::string scratch_;
  std::uint64_t time_ = 0;
  bool in_request_ = false;
  std::uint32_t changes_ = 0;  // of the current request
  std::uint32_t writes_ = 0;   // of the current request; deleting a range counts as one
  WriteCounts counts_;
  std::uint64_t records_since_step_ = 0;  // see take_owed_steps()
  std::uint64_t bytes_since_step_ = 0;
  std::uint64_t bytes_on_disk_ = 1;
  std::uint64_t bytes_unmeasured_ = 0;
  std::uint64_t bytes_written_ = 0;    // since the store was opened
  std::uint64_t bytes_deleted_ = 0;    // likewise
  std::uint64_t bytes_unsaved_ = 0;    // that a start would read, besides the saved index
  std::int64_t saved_revision_ = 0;    // of that index
  bool is_saved_index_stale_ = false;  // a later tombstone was deleted, so a start cannot bring it up to date
  std::optional<EndMark> loaded_mark_;  // of the saved index with which the store was opened
  std::uint64_t loaded_bytes_ = 0;      // of its records
  std::shared_ptr<IndexWriter> index_writer_;
  std::weak_ptr<IndexWriter> deferred_index_writer_;  // until writes_behind_ has made its last step
  raft::WriteBehind* writes_behind_ = nullptr;
  PublishedView published_ = std::make_shared<Published<ReadView::Impl>>();
};

}  // namespace kv
