#include "libkv/mvcc/database_snapshot.h"

#include <leveldb/db.h>
#include <leveldb/iterator.h>

#include "libraft/disk/database.h"

namespace kv {

DatabaseSnapshot::DatabaseSnapshot(leveldb::DB& database, std::string path, std::shared_ptr<const void> owner)
    : owner_(std::move(owner)), path_(std::move(path)), rows_(database.NewIterator(raft::scan_options())) {}

DatabaseSnapshot::DatabaseSnapshot(std::unique_ptr<leveldb::Iterator> rows, std::string path,
                                   std::shared_ptr<const void> owner)
    : owner_(std::move(owner)), path_(std::move(path)), rows_(std::move(rows)) {}

DatabaseSnapshot::~DatabaseSnapshot() = default;

leveldb::Iterator& DatabaseSnapshot::iterator() const {
  has_moved_ = true;
  return *rows_;
}

raft::Result<std::optional<std::string>> DatabaseSnapshot::get(std::string_view key) const {
  iterator().Seek({key.data(), key.size()});
  RETURN_IF_ERROR(status());
  if (!rows_->Valid() || raft::as_view(rows_->key()) != key) return std::optional<std::string>();
  return std::optional(rows_->value().ToString());
}

raft::Result<std::optional<std::pair<std::string, std::string>>> DatabaseSnapshot::last(
    std::string_view prefix) const {
  using Row = std::optional<std::pair<std::string, std::string>>;
  std::string after_prefix(prefix);
  after_prefix.append(32, '\xff');  // sorts after all keys with this prefix
  iterator().Seek(after_prefix);
  if (rows_->Valid()) {
    rows_->Prev();
  } else if (rows_->status().ok()) {
    rows_->SeekToLast();
  }
  RETURN_IF_ERROR(status());
  if (!rows_->Valid() || !raft::as_view(rows_->key()).starts_with(prefix)) return Row();
  return Row(std::pair(rows_->key().ToString(), rows_->value().ToString()));
}

void DatabaseSnapshot::seek(std::string_view key) {
  rows_->Seek({key.data(), key.size()});
  copy_row();
}

void DatabaseSnapshot::next() {
  if (has_moved_) rows_->Seek(key_);
  if (rows_->Valid()) rows_->Next();
  copy_row();
}

void DatabaseSnapshot::copy_row() {
  has_moved_ = false;
  valid_ = rows_->Valid();
  if (!valid_) return;
  key_ = raft::as_view(rows_->key());
  value_ = raft::as_view(rows_->value());
}

bool DatabaseSnapshot::valid() const {
  return valid_;
}

std::string_view DatabaseSnapshot::key() const {
  return key_;
}

std::string_view DatabaseSnapshot::value() const {
  return value_;
}

raft::Result<void> DatabaseSnapshot::status() const {
  return raft::to_result(rows_->status(), path_);
}

}  // namespace kv
