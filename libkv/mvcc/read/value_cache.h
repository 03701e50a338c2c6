// A cache of the records that were read recently, by revision. Its size in bytes is limited.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "libkv/mvcc/revision.h"

namespace leveldb {
class Cache;
}

namespace kv {

/// A record without its key.
struct CachedRecord {
  std::int64_t create = 0;
  std::int64_t version = 0;
  std::int64_t lease = 0;
  std::string value;
};

/// Uses LevelDB's sharded LRU cache, which has its own locks. The record of a revision never changes, so
/// entries are never invalidated. Thread: any.
class ValueCache {
 public:
  explicit ValueCache(std::size_t bytes_max);
  ~ValueCache();

  struct Release {
    leveldb::Cache* cache;
    void* entry;
    void operator()(const CachedRecord* record) const;
  };
  /// Keeps a record in memory, even if the cache evicts it.
  using Handle = std::unique_ptr<const CachedRecord, Release>;

  Handle insert(const Revision& revision, CachedRecord record);
  /// Returns null if the record is not in the cache.
  [[nodiscard]] Handle find(const Revision& revision);

 private:
  const std::unique_ptr<leveldb::Cache> cache_;
};

}  // namespace kv
