// Stores the rows of a state: the history in a sequence of databases, and all others in the root database
// (libkv/mvcc/FORMAT.md#generations).
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "libkv/mvcc/storage/catalog.h"
#include "libkv/mvcc/storage/damage_note.h"
#include "libkv/mvcc/storage/database.h"
#include "libkv/mvcc/storage/row_batch.h"
#include "libkv/mvcc/storage/sealed_generation.h"

namespace kv {

/// Until begin(), the root is the only generation, and rows are deleted in it. Threads: any for reads, one
/// for writes, one for sync(), and one for roll_over() and the copies.
class Generations {
 public:
  using GoOn = std::function<bool()>;

  Generations(leveldb::Env* env, std::string path, std::shared_ptr<leveldb::DB> root,
              std::size_t write_buffer_bytes);
  /// Syncs the newest log file, as closing any other database does. If that fails, the Raft log has the
  /// entries.
  ~Generations();

  // generations_open.cc

  /// Opens the generations of the catalog, if there is one, and replays the journal.
  [[nodiscard]] raft::Result<void> open(Database::Access access);

  // generations.cc

  [[nodiscard]] raft::Result<void> begin();
  [[nodiscard]] bool have_begun() const { return list()->back().number != Generation::kRoot; }
  [[nodiscard]] raft::Result<void> write(RowBatch& batch);
  [[nodiscard]] raft::Result<void> sync();
  /// Begins the next generation if the newest one has `fullness` times its usual size, or makes a checkpoint
  /// if as many changes wait for one. write() does so at 2, but then has to wait for the disk. Only earlier
  /// calls ask the disk budget.
  [[nodiscard]] raft::Result<void> roll_over(std::uint64_t fullness);

  /// Reads, copies and transfers all add to it.
  [[nodiscard]] DamageNote& damage() const { return damage_; }
  /// Adds the error of an iterator, whose owner may only pass it on to a client.
  void note_failed_read(const leveldb::Status& status) const;

  /// Their files are kept as long as the result.
  [[nodiscard]] std::shared_ptr<const GenerationList> list() const;
  /// All rows, as they are now.
  [[nodiscard]] std::unique_ptr<leveldb::Iterator> read_all() const;
  /// Cheaper, but it may end with the history, and rows that are deleted meanwhile may be missing.
  [[nodiscard]] std::unique_ptr<leveldb::Iterator> read_history() const;

  // generations_copy.cc

  /// Replaces the generations that plan_copy() chooses, or first a part of the history in the root. Ignores
  /// the dead rows of those from the number `ignored_from` on. Unless `dead_share_max` is 0, it also leaves
  /// out damaged generations, and the root while a reader keeps its last piece. Returns false if there is
  /// nothing to do, and the error of check_room() if there is no room for any of it.
  [[nodiscard]] raft::Result<bool> copy_some(const GoOn& go_on, double dead_share_max,
                                             std::uint64_t ignored_from = UINT64_MAX);
  [[nodiscard]] std::uint64_t next_number() const { return next_number_; }
  /// Removes the replaced generations that nobody reads.
  [[nodiscard]] raft::Result<void> remove_replaced();
  /// Of those that are left, up to this number.
  [[nodiscard]] std::uint64_t replaced_bytes(std::uint64_t last = UINT64_MAX) const;
  /// About how much space the running copy has taken.
  [[nodiscard]] std::uint64_t copied_bytes() const { return copied_bytes_; }
  /// Asks the disk budget for `bytes`, and for the checkpoint that ends all work.
  [[nodiscard]] raft::Result<void> check_room(std::uint64_t bytes) const;
  /// The space that LevelDB needs for one step of rewriting the root.
  [[nodiscard]] std::uint64_t root_step_bytes() const;
  /// A copy has about this size at most. The usual size of the newest generation is half of it.
  [[nodiscard]] std::uint64_t bytes_max() const { return 8 * write_buffer_bytes_; }

  // generations_transfer.cc

  /// All rows at one moment.
  struct Split {
    std::deque<SealedGeneration> sealed;      ///< the oldest generations, as far as their files can be sent
    std::unique_ptr<leveldb::Iterator> rest;  ///< the other rows, which include the last end mark
  };
  /// Waits for a running checkpoint. Thread: any.
  [[nodiscard]] raft::Result<Split> split();
  /// Reads and verifies a table. Thread: any.
  [[nodiscard]] raft::Result<void> read_sealed(const Generation& generation, const SealedTable& table,
                                               std::string& content) const;
  /// Reports whether the receiver has accepted a split with sealed generations. After repeated failures, one
  /// split has none: rows need less space, and may be readable in a damaged file. Thread: any.
  void end_transfer(bool is_complete);
  /// Puts generations in front of those of a state that is being built. `end` is a key between the rows of
  /// both. `move_table` has to give the next of their tables this path.
  [[nodiscard]] raft::Result<void> prepend(
      const std::vector<SealedGeneration>& sealed, const std::string& end,
      const std::function<raft::Result<void>(const std::string&)>& move_table);

 private:
  struct Replaced {
    Generation generation;
    std::uint64_t bytes = 0;
  };

  [[nodiscard]] raft::Result<void> open_listed(GenerationCatalog& catalog, Database::Access access);
  [[nodiscard]] raft::Result<GenerationCatalog> salvage(std::optional<GenerationCatalog> stored,
                                                        const std::vector<std::uint64_t>& numbers) const;
  [[nodiscard]] raft::Result<void> replay(Database::Access access);
  /// Returns an error if the files violate an invariant that writes and copies assert.
  [[nodiscard]] raft::Result<void> check_opened() const;
  [[nodiscard]] raft::Result<void> open_rows(Generation& generation, Database::Access access) const;
  [[nodiscard]] raft::Result<Generation> create();
  [[nodiscard]] std::string directory(const Generation& generation) const;

  /// Requires write_mutex_ and mutex_.
  void apply(std::string_view changes);
  // These two require checkpoint_mutex_.
  [[nodiscard]] raft::Result<void> begin_next();
  /// Changes the list between two writes. Then makes the rows up to there durable, and stores the list and
  /// the waiting changes in the root. Writes continue meanwhile. An error is final.
  [[nodiscard]] raft::Result<void> checkpoint(const std::function<void(GenerationList&)>& change);

  /// The most space that replacing a generation takes, or one piece of the root.
  [[nodiscard]] std::uint64_t space_to_copy(const Generation& generation) const;
  /// How many bytes of rows a copy may have, if `other_bytes` are needed too.
  [[nodiscard]] std::uint64_t room_for_rows(std::uint64_t other_bytes) const;
  [[nodiscard]] raft::Result<std::optional<CopyPlan>> plan(double dead_share_max,
                                                           std::uint64_t ignored_from) const;
  /// Finds the generation that has made a copy fail.
  [[nodiscard]] raft::Error note_damage(const CopyPlan& failed, const raft::Error& error);
  [[nodiscard]] raft::Result<void> replace(const CopyPlan& plan, const GoOn& go_on);
  /// Copies rows until they have `bytes_max`. Returns nothing if there are none.
  [[nodiscard]] raft::Result<std::optional<Generation>> copy(leveldb::Iterator& rows, std::uint64_t bytes_max,
                                                             const GoOn& go_on);
  [[nodiscard]] raft::Result<void> write_tables(const Generation& copied, leveldb::Iterator& rows,
                                                std::uint64_t bytes_max, const GoOn& go_on);
  /// Calls roll_over() during long work, so that the writer does not have to.
  [[nodiscard]] raft::Result<void> stay_ahead_of_writer();
  [[nodiscard]] raft::Result<void> delete_copied_from_root();
  [[nodiscard]] raft::Result<SealedFiles> sealed_files(const Generation& generation) const;

  const std::unique_ptr<leveldb::Env> env_;
  const std::string path_;
  const std::shared_ptr<leveldb::DB> root_;  // shared with the list
  const std::uint64_t write_buffer_bytes_;
  std::atomic<std::uint64_t> next_number_ = 1;
  std::atomic<std::uint64_t> flushes_ = 0;  // of the newest generation; each one writes a table
  std::atomic<std::uint64_t> copied_bytes_ = 0;
  std::atomic<int> failed_transfers_ = 0;  // in a row
  bool was_written_ = false;               // a generation was; only for the writer
  mutable DamageNote damage_;
  // Only for the thread of the copies.
  bool root_has_copied_rows_ = true;  // not known after a start
  std::set<std::uint64_t> damaged_;

  // Locked in this order. Readers only need the last one, which nobody holds while writing to the disk.
  std::mutex checkpoint_mutex_;  // held while the root lags behind the list
  std::mutex write_mutex_;
  mutable std::mutex mutex_;
  // Changing these requires both of the last two mutexes, and reading them either.
  std::shared_ptr<const GenerationList> list_;
  std::string last_key_;                            // of the history
  std::string waiting_changes_;                     // of the root's rows, since the last checkpoint
  std::optional<std::string> deleted_during_copy_;  // set while one is made
  std::optional<raft::Error> fault_;                // may also be read with checkpoint_mutex_
  std::vector<Replaced> replaced_;                  // only needs mutex_
};

struct StateParts {
  std::shared_ptr<const GenerationList> generations;
  std::string last_key;  ///< later rows of the history are left out
  /// For the rows of the other tables. Without it, there is only the history.
  std::unique_ptr<leveldb::Iterator> root = nullptr;
  std::string changes;  ///< of these rows, which `root` may lack (RowChange)
  /// If `generations` are frozen(), the original, which keeps their files.
  std::shared_ptr<const GenerationList> original = nullptr;
  const Generations* owner = nullptr;  ///< is told of damage
  /// Called now and then during one step that skips very many dead rows.
  std::function<void()> while_skipping = nullptr;
};

/// Presents the root database and the generations as one sequence of rows (state_iterator.cc).
/// Leaves out dead rows, journal rows and the catalog. Like LevelDB's iterators, it skips damaged blocks and
/// keeps the error. Moving backwards is slow, except to the end of the history or to the first rows.
std::unique_ptr<leveldb::Iterator> new_state_iterator(StateParts parts);

/// Opens a single database. With kRead and kSalvage, no file is changed.
raft::Result<std::shared_ptr<leveldb::DB>> open_leveldb(
    leveldb::Env& env, const std::string& path, Database::Access access, std::size_t write_buffer_bytes,
    leveldb::CompressionType compression = leveldb::kSnappyCompression);
/// Returns kRecordPrefix if a database has no history.
raft::Result<std::string> last_history_key(leveldb::DB& database, const std::string& path);

}  // namespace kv
