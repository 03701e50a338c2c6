#include "libkv/mvcc/read/value_cache.h"

#include <leveldb/cache.h>

#include <cstring>

namespace kv {
namespace {

/// Memory that an entry uses besides its value: the record, the cache's handle and the overhead of the
/// allocator.
constexpr std::size_t kOverheadBytes = sizeof(CachedRecord) + 96;

struct CacheKey {
  explicit CacheKey(const Revision& revision) {
    std::memcpy(raw, &revision.main, 8);
    std::memcpy(raw + 8, &revision.sub, 4);
  }
  [[nodiscard]] leveldb::Slice slice() const { return {raw, sizeof raw}; }
  char raw[12];
};

void drop(const leveldb::Slice&, void* value) {
  const std::unique_ptr<CachedRecord> owner(static_cast<CachedRecord*>(value));
}

ValueCache::Handle handle_of(leveldb::Cache& cache, leveldb::Cache::Handle* entry) {
  return {entry == nullptr ? nullptr : static_cast<const CachedRecord*>(cache.Value(entry)),
          ValueCache::Release{.cache = &cache, .entry = entry}};
}

}  // namespace

ValueCache::ValueCache(std::size_t bytes_max) : cache_(leveldb::NewLRUCache(bytes_max)) {}
ValueCache::~ValueCache() = default;

void ValueCache::Release::operator()(const CachedRecord* /*record*/) const {
  cache->Release(static_cast<leveldb::Cache::Handle*>(entry));
}

ValueCache::Handle ValueCache::insert(const Revision& revision, CachedRecord record) {
  const std::size_t charge = kOverheadBytes + record.value.size();
  auto owned = std::make_unique<CachedRecord>(std::move(record));
  return handle_of(*cache_, cache_->Insert(CacheKey(revision).slice(), owned.release(), charge, &drop));
}

ValueCache::Handle ValueCache::find(const Revision& revision) {
  return handle_of(*cache_, cache_->Lookup(CacheKey(revision).slice()));
}

}  // namespace kv
