// A cache of the records that were read recently, by revision. Its size in bytes is limited.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "libkv/mvcc/revision.h"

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
  ValueCache(const ValueCache&) = delete;
  ValueCache& operator=(const ValueCache&) = delete;

  /// Keeps a record in memory, even if the cache evicts it.
  class Handle {
   public:
    Handle(ValueCache& cache, void* handle) : cache_(&cache), handle_(handle) {}
    Handle(Handle&& other) noexcept : cache_(other.cache_), handle_(std::exchange(other.handle_, nullptr)) {}
    Handle& operator=(Handle&&) = delete;
    ~Handle();

    [[nodiscard]] const CachedRecord& record() const;

   private:
    ValueCache* cache_;
    void* handle_;  // belongs to the cache; released by the destructor
  };

  Handle insert(const Revision& revision, CachedRecord record);
  /// Returns nothing if the record is not in the cache.
  [[nodiscard]] std::optional<Handle> find(const Revision& revision);

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kv
