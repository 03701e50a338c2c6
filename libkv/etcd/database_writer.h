// Converts a state to the database in an etcd snapshot (FORMAT.md).
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "libkv/auth/auth_rows.h"
#include "libkv/etcd/bbolt/writer.h"
#include "libkv/export.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/result.h"

namespace kv {

/// Takes the rows of a state or of a snapshot, and returns the pages of the database. The same rows always
/// give the same bytes. Holds a few pages in memory, and what was not taken yet. Thread: one.
class KV_EXPORT EtcdDatabaseWriter {
 public:
  explicit EtcdDatabaseWriter(const SnapshotHeader& header);

  /// Adds a row. Rows must be added in ascending order of their keys. Returns kCorruption if a row is
  /// damaged.
  [[nodiscard]] raft::Result<void> add(std::string_view key, std::string_view value);
  /// Has to be called after the last row.
  void finish();

  /// The functions for the pages of the result are those of bbolt::Writer.
  bbolt::Writer& pages() { return pages_; }

 private:
  void open_bucket(std::string_view name);
  void close_bucket();
  void mark_increased_revision();
  void write_meta();
  void write_auth();
  [[nodiscard]] raft::Result<void> add_record(std::string_view key, std::string_view value);
  [[nodiscard]] raft::Result<void> add_lease(std::string_view key, std::string_view value);
  [[nodiscard]] raft::Result<void> add_user(std::string_view key, std::string_view value);
  [[nodiscard]] raft::Result<void> add_role(std::string_view key, std::string_view value);

  const SnapshotHeader header_;
  bbolt::Writer pages_;
  std::string_view bucket_;  // the open bucket; empty: none
  std::set<std::string_view> missing_buckets_;
  AuthState auth_;
  std::int64_t newest_revision_ = 0;  // of the records so far
  std::string scratch_key_;
  std::string scratch_value_;
};

}  // namespace kv
