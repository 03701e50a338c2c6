// What the root database says about the generations: which there are, and which of their rows are dead
// (libkv/mvcc/FORMAT.md#generations).
#pragma once

#include <leveldb/db.h>

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "libkv/mvcc/storage/copy_plan.h"
#include "libkv/mvcc/table_row.h"
#include "libraft/base/result.h"

namespace kv {

/// The size of a generation, and a sparse bitmap of its dead rows. Thread-safe.
class GenerationUsage {
 public:
  /// A part of the bitmap, as it was at one moment.
  struct Word {
    std::optional<std::pair<std::uint64_t, std::uint64_t>> place;
    std::uint64_t bits = 0;
  };

  void add(const GenerationSize& rows);
  /// So that the rows can be counted again. Dead ones stay dead.
  void clear_size();
  /// Does nothing if the row is dead already.
  void mark_dead(std::string_view key, std::uint64_t bytes);
  [[nodiscard]] bool is_dead(std::string_view key) const;
  /// For scans, which would otherwise contend for the mutex at every row. Keeps the word of the row in
  /// `last`, and answers from it if it can. So it may miss the deletions since `last` was empty.
  [[nodiscard]] bool is_dead(std::string_view key, Word& last) const;
  [[nodiscard]] GenerationSize size() const;
  [[nodiscard]] std::shared_ptr<GenerationUsage> copy() const;

  /// Returns its row, unless nothing has changed since the last call or since add_row().
  [[nodiscard]] std::optional<TableRow> take_changed_row(std::uint64_t number);
  /// Adds the content of such a row.
  [[nodiscard]] raft::Result<void> add_row(std::string_view key, std::string_view value);

 private:
  mutable std::mutex mutex_;  // guards all members
  GenerationSize size_;
  boost::unordered_flat_map<std::pair<std::uint64_t, std::uint64_t>, std::uint64_t> words_;
  bool has_changed_ = true;
};

/// A database with a part of the history. Readers share its members, so it stays open while they need it.
struct Generation {
  /// The history that was written before the state had generations is in the root. Its size is not counted.
  static constexpr std::uint64_t kRoot = 0;

  std::uint64_t number = kRoot;
  std::string first;  ///< its rows have this key or a later one
  std::shared_ptr<GenerationUsage> usage = std::make_shared<GenerationUsage>();
  std::shared_ptr<leveldb::DB> rows = nullptr;
};

/// In the order of their keys. Only the last one is written.
using GenerationList = std::vector<Generation>;

/// Whether the list ends with a generation that can be written, is ordered by first key, and has unique
/// numbers below `next_number`.
bool is_well_formed(const GenerationList& generations, std::uint64_t next_number = UINT64_MAX);
/// Whether no more bytes are dead than were written. The root does not count the latter.
bool has_valid_size(const Generation& generation);

/// Returns the position of the only generation that can have a key. Requires that there is one.
std::size_t generation_of(const GenerationList& generations, std::string_view key);
/// Returns the same generations, in which no more rows die.
GenerationList frozen(GenerationList generations);

struct GenerationCatalog {
  std::string last_key;  ///< the root has the changes of all batches up to this row of the history
  GenerationList generations;
};

TableRow catalog_row(std::string_view last_key, const GenerationList& generations);
raft::Result<GenerationCatalog> decode_catalog(std::string_view value);

/// A journal row follows an end mark, and has the changes (RowChange) of its batch.
TableRow journal_row(const std::string& mark_key, std::string_view changes);
bool is_journal(std::string_view key);
raft::Result<std::string_view> decode_journal(std::string_view key, std::string_view value);
/// Returns a key between a row of the history, with its journal row, and the next one. kRecordPrefix stands
/// for no row.
std::string key_after(const std::string& key);

}  // namespace kv
