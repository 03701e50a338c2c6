// XXH3-64, the checksum in all formats of this project. It detects damage but not forgery; snapshots also
// contain a SHA-256 hash.
#pragma once

// Not xxh_x86dispatch.h: it chooses AVX-512 where it can, which slows down all other code on many Xeons.
#include <xxhash.h>

#include <cstdint>
#include <string_view>

namespace raft {

/// Returns the XXH3-64 hash of `bytes`. To chain records, pass the hash of the previous record as `seed`:
/// each hash then depends on all records before it.
inline std::uint64_t checksum(std::string_view bytes, std::uint64_t seed = 0) {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

}  // namespace raft
