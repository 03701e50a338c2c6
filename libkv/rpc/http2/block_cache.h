// Keeps small freed memory blocks for reuse, separately for each thread. A call makes about twenty
// allocations, most of them in nghttp2, and hundreds of calls are open at the same time. That exceeds the
// thread cache of the C library, which keeps 7 blocks of a size. With nghttp2 alone, the cache saves a
// quarter of the time of a call.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>

namespace kv::rpc {

/// Allocates at least `bytes`, aligned like malloc. Throws std::bad_alloc.
void* allocate_block(std::size_t bytes);
/// Frees a block on any thread. `bytes` must be the size with which it was allocated.
void free_block(void* block, std::size_t bytes) noexcept;

/// A standard library allocator that uses the cache.
template <class T>
struct BlockAllocator {
  using value_type = T;

  BlockAllocator() = default;
  template <class U>
  BlockAllocator(const BlockAllocator<U>&) {}  // NOLINT: allocators convert

  T* allocate(std::size_t count) { return static_cast<T*>(allocate_block(count * sizeof(T))); }
  void deallocate(T* block, std::size_t count) noexcept { free_block(block, count * sizeof(T)); }
  bool operator==(const BlockAllocator&) const = default;
};

/// Like std::make_shared, with memory from the cache.
template <class T, class... Args>
std::shared_ptr<T> make_cached(Args&&... args) {
  return std::allocate_shared<T>(BlockAllocator<T>(), std::forward<Args>(args)...);
}

}  // namespace kv::rpc
