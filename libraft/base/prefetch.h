// Lets the processor load several cache lines at once, instead of waiting for each in turn.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace raft {

/// Announces that these bytes are used soon. Nothing is read, so they may extend beyond the object.
inline void prefetch(const void* begin, std::size_t bytes) {
  constexpr std::size_t kCacheLineBytes = 64;
  for (std::size_t offset = 0; offset < bytes; offset += kCacheLineBytes)
    __builtin_prefetch(static_cast<const char*>(begin) + offset);
}

/// The same for bytes that are read in order. The processor finds the rest of a long text by itself.
inline void prefetch_beginning(std::string_view bytes) {
  constexpr std::size_t kBytesMax = 512;
  prefetch(bytes.data(), std::min(bytes.size(), kBytesMax));
}

}  // namespace raft
