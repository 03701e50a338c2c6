// XXH3-64, the checksum in all formats of this project. It detects damage but not forgery; snapshots also
// contain a SHA-256 hash.
#pragma once

#include <xxhash.h>
#if defined(__x86_64__) && __has_include(<xxh_x86dispatch.h>)
#include <xxh_x86dispatch.h>  // lets the functions use AVX2 where the processor has it
#endif

#include <cstdint>
#include <string_view>

namespace raft {

/// Returns the XXH3-64 hash of `bytes`. To chain records, pass the hash of the previous record as `seed`:
/// each hash then depends on all records before it.
inline std::uint64_t checksum(std::string_view bytes, std::uint64_t seed = 0) {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

}  // namespace raft
