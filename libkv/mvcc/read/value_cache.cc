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

}  // namespace

class ValueCache::Impl {
 public:
  explicit Impl(std::size_t bytes_max) : cache(leveldb::NewLRUCache(bytes_max)) {}
  std::unique_ptr<leveldb::Cache> cache;
};

ValueCache::ValueCache(std::size_t bytes_max) : impl_(std::make_unique<Impl>(bytes_max)) {}
ValueCache::~ValueCache() = default;

ValueCache::Handle::~Handle() {
  if (handle_ != nullptr) cache_->impl_->cache->Release(static_cast<leveldb::Cache::Handle*>(handle_));
}

const CachedRecord& ValueCache::Handle::record() const {
  return *static_cast<const CachedRecord*>(
      cache_->impl_->cache->Value(static_cast<leveldb::Cache::Handle*>(handle_)));
}

ValueCache::Handle ValueCache::insert(const Revision& revision, CachedRecord record) {
  const std::size_t charge = kOverheadBytes + record.value.size();
  auto owned = std::make_unique<CachedRecord>(std::move(record));
  return {*this, impl_->cache->Insert(CacheKey(revision).slice(), owned.release(), charge, &drop)};
}

std::optional<ValueCache::Handle> ValueCache::find(const Revision& revision) {
  leveldb::Cache::Handle* const handle = impl_->cache->Lookup(CacheKey(revision).slice());
  return handle == nullptr ? std::nullopt : std::optional<Handle>(std::in_place, *this, handle);
}

}  // namespace kv
