#include "libkv/mvcc/database_snapshot.h"

#include <leveldb/db.h>
#include <leveldb/iterator.h>

#include "libkv/mvcc/long_scan.h"
#include "libkv/mvcc/slice.h"
#include "libraft/disk/database.h"

namespace kv {

DatabaseSnapshot::DatabaseSnapshot(leveldb::DB& database, std::string path, std::shared_ptr<const void> owner)
    : owner_(std::move(owner)),
      database_(database),
      path_(std::move(path)),
      snapshot_(database.GetSnapshot()) {}

DatabaseSnapshot::~DatabaseSnapshot() {
  at_.reset();
  database_.ReleaseSnapshot(snapshot_);
}

std::unique_ptr<leveldb::Iterator> DatabaseSnapshot::iterator() const {
  leveldb::ReadOptions options = raft::read_options();
  options.snapshot = snapshot_;
  options.fill_cache = false;  // each block is read only once, so caching it would only evict others
  return std::unique_ptr<leveldb::Iterator>(database_.NewIterator(options));
}

raft::Result<std::optional<std::string>> DatabaseSnapshot::get(std::string_view key) const {
  leveldb::ReadOptions options = raft::read_options();
  options.snapshot = snapshot_;
  std::string value;
  const leveldb::Status status = database_.Get(options, slice(key), &value);
  if (status.IsNotFound()) return std::optional<std::string>();
  if (!status.ok()) return raft::fail(raft::database_error(status, path_));
  return std::optional<std::string>(std::move(value));
}

raft::Result<std::optional<std::pair<std::string, std::string>>> DatabaseSnapshot::last(
    std::string_view prefix) const {
  using Row = std::optional<std::pair<std::string, std::string>>;
  const auto rows = iterator();
  std::string after_prefix(prefix);
  after_prefix.append(32, '\xff');  // sorts after all keys with this prefix
  rows->Seek(slice(after_prefix));
  if (rows->Valid()) {
    rows->Prev();
  } else if (rows->status().ok()) {
    rows->SeekToLast();
  }
  if (!rows->status().ok()) return raft::fail(raft::database_error(rows->status(), path_));
  if (!rows->Valid() || !view(rows->key()).starts_with(prefix)) return Row();
  return Row(std::pair(rows->key().ToString(), rows->value().ToString()));
}

void DatabaseSnapshot::seek(std::string_view key) {
  if (at_ == nullptr) at_ = iterator();
  at_->Seek(slice(key));
}

void DatabaseSnapshot::next() {
  step_in_long_scan(at_, bytes_read_, [this] { return iterator(); });
}

bool DatabaseSnapshot::valid() const {
  return at_ != nullptr && at_->Valid();
}

std::string_view DatabaseSnapshot::key() const {
  return view(at_->key());
}

std::string_view DatabaseSnapshot::value() const {
  return view(at_->value());
}

raft::Result<void> DatabaseSnapshot::status() const {
  if (at_ == nullptr) return {};
  return raft::to_result(at_->status(), path_);
}

}  // namespace kv
