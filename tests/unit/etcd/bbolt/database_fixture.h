// Databases in memory.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "libkv/etcd/bbolt/database.h"
#include "libkv/etcd/bbolt/writer.h"

namespace kv::bbolt {

class BytesInMemory final : public RandomAccessBytes {
 public:
  explicit BytesInMemory(std::string bytes) : bytes_(std::move(bytes)) {}
  [[nodiscard]] std::uint64_t size() const override { return bytes_.size(); }
  [[nodiscard]] raft::Result<std::string> read(std::uint64_t offset, std::size_t count) const override {
    EXPECT_LE(offset + count, bytes_.size());
    return bytes_.substr(offset, count);
  }
  [[nodiscard]] const std::string& name() const override { return name_; }

 private:
  const std::string bytes_;
  const std::string name_ = "db";
};

using Entries = std::map<std::string, std::string>;
using Buckets = std::map<std::string, Entries>;

inline std::string write(const Buckets& buckets) {
  Writer writer;
  std::string pages;
  for (const auto& [name, entries] : buckets) {
    writer.begin_bucket(name);
    for (const auto& [key, value] : entries) {
      writer.add(key, value);
      pages += writer.take();
    }
    writer.end_bucket();
  }
  writer.finish();
  std::string bytes = writer.meta_pages() + pages + writer.take();
  EXPECT_EQ(bytes.size(), writer.bytes());
  return bytes;
}

inline raft::Result<Database> open(std::string bytes) {
  return Database::open(std::make_unique<BytesInMemory>(std::move(bytes)));
}

inline raft::Result<Entries> read_bucket(const Database& database, Bucket bucket) {
  Entries entries;
  Cursor cursor(database, std::move(bucket));
  for (;;) {
    ASSIGN_OR_RETURN(const bool found, cursor.next());
    if (!found) return entries;
    entries.emplace(cursor.entry().key, cursor.entry().value);
  }
}

inline raft::Result<Buckets> read_all(const Database& database) {
  Buckets buckets;
  Cursor names(database, database.root());
  for (;;) {
    ASSIGN_OR_RETURN(const bool found, names.next());
    if (!found) return buckets;
    const Element& entry = names.entry();
    if (!entry.is_bucket) return raft::fail(raft::ErrorCode::kCorruption, "root", "has an entry");
    ASSIGN_OR_RETURN(Bucket bucket, decode_bucket(entry.value, "root"));
    ASSIGN_OR_RETURN(buckets[std::string(entry.key)], read_bucket(database, std::move(bucket)));
  }
}

}  // namespace kv::bbolt
