#include "libkv/mvcc/storage/held_batches.h"

#include <algorithm>

#include "libraft/base/check.h"

namespace kv {
namespace {

using Row = HeldBatches::Row;

class RowLister final : public leveldb::WriteBatch::Handler {
 public:
  void Put(const leveldb::Slice& key, const leveldb::Slice& value) override {
    rows.push_back({.key = view(key), .value = view(value)});
  }
  void Delete(const leveldb::Slice& /*key*/) override {}  // RowBatch keeps deletions among its changes

  std::vector<Row> rows;
};

/// Returns the position of the first row that is not before `key`: its batch, and its place in that.
std::pair<std::size_t, std::size_t> find(const HeldBatches::Batches& batches, std::string_view key) {
  const auto batch =
      std::ranges::lower_bound(batches, key, {}, [](const auto& one) { return one->rows.back().key; });
  if (batch == batches.end()) return {batches.size(), 0};
  const std::vector<Row>& rows = (*batch)->rows;
  return {batch - batches.begin(), std::ranges::lower_bound(rows, key, {}, &Row::key) - rows.begin()};
}

}  // namespace

void HeldBatches::Cursor::seek(std::string_view target) {
  std::tie(batch_, row_) = find(batches_, target);
}

void HeldBatches::Cursor::next() {
  if (++row_ < batches_[batch_]->rows.size()) return;
  ++batch_;
  row_ = 0;
}

/// The batch is copied, so that the writer keeps its large buffer, and the copy takes no more than it needs.
void HeldBatches::add(const RowBatch& batch) {
  auto held = std::make_shared<Batch>();
  held->content = batch;
  RowLister lister;
  RAFT_CHECK(held->content.history.Iterate(&lister).ok() && !lister.rows.empty());
  held->rows = std::move(lister.rows);
  const std::lock_guard lock(mutex_);
  batches_.push_back(std::move(held));
  is_empty_ = false;
}

RowBatch HeldBatches::oldest() const {
  std::unique_lock lock(mutex_);
  const std::shared_ptr<const Batch> batch = batches_.front();
  lock.unlock();
  return batch->content;
}

void HeldBatches::remove_oldest() {
  const std::lock_guard lock(mutex_);
  batches_.pop_front();
  is_empty_ = batches_.empty();
}

std::optional<std::string> HeldBatches::get(std::string_view key) const {
  if (is_empty_) return std::nullopt;
  const std::lock_guard lock(mutex_);
  const auto [batch, row] = find(batches_, key);
  if (batch == batches_.size() || batches_[batch]->rows[row].key != key) return std::nullopt;
  return std::string(batches_[batch]->rows[row].value);
}

std::unique_ptr<HeldBatches::Cursor> HeldBatches::read() const {
  if (is_empty_) return nullptr;
  const std::lock_guard lock(mutex_);
  return std::make_unique<Cursor>(batches_);
}

}  // namespace kv
