// Presents the root database and the generations as one sequence of rows.
#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "libkv/mvcc/storage/generations.h"
#include "libkv/mvcc/storage/row_batch.h"
#include "libraft/disk/pooled_rows.h"

namespace kv {
namespace {

/// The live rows of the generations. Their rows never change, so it opens one after the other.
class HistoryCursor {
 public:
  explicit HistoryCursor(const StateParts& parts)
      : generations_(*parts.generations), last_key_(parts.last_key), while_skipping_(parts.while_skipping) {}

  void seek(std::string_view key) {
    enter(generation_of(generations_, key), key);
    skip_dead();
  }
  void next() {
    rows_->next();
    skip_dead();
  }
  /// Null after the last row.
  [[nodiscard]] const leveldb::Iterator* row() const { return row_; }
  /// That of row(), without the calls through LevelDB's nested iterators.
  [[nodiscard]] std::string_view key() const { return key_; }
  [[nodiscard]] leveldb::Status status() const {
    return status_.ok() && rows_ ? rows_->row().status() : status_;
  }

 private:
  static constexpr std::uint64_t kRowsPerCall = 4096;

  void enter(std::size_t position, std::string_view key) {
    const Generation& generation = generations_[position];
    if (std::exchange(position_, position) != position || !rows_) {
      status_ = status();
      rows_.emplace(*generation.rows, generation.number != Generation::kRoot);
    }
    dead_ = {};
    rows_->seek(std::max<std::string_view>(key, generation.first));
  }

  void skip_dead() {
    for (;; enter(position_ + 1, "")) {
      for (row_ = &rows_->row(); row_->Valid(); rows_->next()) {
        key_ = view(row_->key());
        if (key_ > last_key_) break;
        if (!is_journal(key_) && !generations_[position_].usage->is_dead(key_, dead_)) return;
        if (while_skipping_ && ++skipped_ % kRowsPerCall == 0) while_skipping_();
      }
      row_ = nullptr;
      if (position_ + 1 == generations_.size()) return;
    }
  }

  const GenerationList& generations_;
  const std::string& last_key_;
  const std::function<void()>& while_skipping_;
  std::uint64_t skipped_ = 0;
  std::size_t position_ = 0;
  std::optional<raft::PooledRows> rows_;
  const leveldb::Iterator* row_ = nullptr;
  std::string_view key_;
  GenerationUsage::Word dead_;
  leveldb::Status status_;  // of earlier generations
};

class StateIterator final : public leveldb::Iterator {
 public:
  explicit StateIterator(StateParts parts) : parts_(std::move(parts)), history_(parts_) {
    if (!parts_.root) parts_.root.reset(leveldb::NewEmptyIterator());
    for_each_change(parts_.changes, [this](const RowChange& one) { changes_[one.key] = one.value; });
    change_ = changes_.end();
  }

  bool Valid() const override { return row_ != nullptr || change_ != changes_.end(); }
  leveldb::Slice key() const override {
    if (row_ == nullptr) return slice(change_->first);
    return row_ == history_.row() ? slice(history_.key()) : row_->key();
  }
  leveldb::Slice value() const override { return row_ != nullptr ? row_->value() : slice(*change_->second); }
  leveldb::Status status() const override {
    leveldb::Status status = parts_.root->status().ok() ? history_.status() : parts_.root->status();
    if (!status.ok() && parts_.owner != nullptr) parts_.owner->note_failed_read(status);
    return status;
  }

  void SeekToFirst() override { Seek(""); }
  void Seek(const leveldb::Slice& target) override {
    history_from_ = view(target) < kAfterHistory ? std::optional(target.ToString()) : std::nullopt;
    parts_.root->Seek(target);
    change_ = changes_.lower_bound(view(target));
    choose_row();
  }
  void Next() override {
    if (row_ == nullptr) {
      ++change_;
    } else if (row_ == parts_.root.get()) {
      parts_.root->Next();
    } else {
      history_.next();
      row_ = history_.row();
      if (row_ != nullptr) return;
    }
    choose_row();
  }
  void SeekToLast() override { seek_before(kAfterAll); }
  void Prev() override { seek_before(key().ToString()); }

 private:
  static constexpr const char* kAfterAll = "\xff";

  void seek_before(const std::string& limit) {
    std::string found = kAfterAll;
    for (Seek(limit > parts_.last_key ? parts_.last_key : ""); Valid() && view(key()) < limit; Next())
      found = view(key());
    Seek(found);
  }

  /// The history lies between the rows of other tables.
  void choose_row() {
    choose_other_row();
    if (!history_from_ || (Valid() && view(key()) < kRecordPrefix)) return;
    history_.seek(*std::exchange(history_from_, std::nullopt));
    if (history_.row() != nullptr) row_ = history_.row();
  }

  void choose_other_row() {
    for (leveldb::Iterator& root = *parts_.root;;) {
      const std::string_view stored = root.Valid() ? view(root.key()) : kAfterAll;
      const bool is_changed = change_ != changes_.end() && (!root.Valid() || change_->first <= stored);
      if (is_history(stored) || stored.starts_with(kCatalogPrefix)) {
        root.Seek(std::string{stored[0], '/' + 1});
      } else if (is_changed && root.Valid() && change_->first == stored) {
        root.Next();
      } else if (is_changed && !change_->second) {
        ++change_;
      } else {
        row_ = is_changed || !root.Valid() ? nullptr : &root;
        return;
      }
    }
  }

  StateParts parts_;
  HistoryCursor history_;
  std::optional<std::string> history_from_;  // set until the history is reached
  std::map<std::string_view, std::optional<std::string_view>> changes_;
  decltype(changes_)::const_iterator change_;
  const leveldb::Iterator* row_ = nullptr;  // has the current row, unless that is `change_`
};

}  // namespace

std::unique_ptr<leveldb::Iterator> new_state_iterator(StateParts parts) {
  return std::make_unique<StateIterator>(std::move(parts));
}

}  // namespace kv
