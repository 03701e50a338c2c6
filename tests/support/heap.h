// Measures the heap, for tests that check that memory is freed.
#pragma once

#include <malloc.h>

#include <cstddef>

namespace raft::testing {

/// The bytes that are allocated at present. Does not change if a sanitizer has replaced the allocator.
inline std::size_t heap_bytes() {
#if __GLIBC_PREREQ(2, 33)
  const struct mallinfo2 heap = ::mallinfo2();
#else
  const struct mallinfo heap = ::mallinfo();
#endif
  return heap.uordblks + heap.hblkhd;
}

}  // namespace raft::testing
