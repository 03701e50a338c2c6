// The compressed form of a value, which is the same in a command and in a record
// (libkv/mvcc/FORMAT.md#compressed-values).
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

namespace kv {

/// In the order of the releases that have added them. Whoever reads one also reads the earlier ones.
enum class ValueEncoding { kPlain, kLz4, kDictionary };

/// Chooses an encoding up to `newest`. Returns an empty string unless it pays. The bytes depend on the
/// versions of LZ4 and zstd, so members must never compress a replicated value independently.
std::string compress_value(std::string_view value, ValueEncoding newest);

/// Returns kPlain for an empty string.
ValueEncoding encoding_of(std::string_view compressed);

/// Returns the size of the value, which is at most 64 KiB. 0 if `compressed` is malformed.
std::size_t decompressed_size(std::string_view compressed);
/// `value` must have that size. Returns false if `compressed` is malformed.
[[nodiscard]] bool decompress_value(std::string_view compressed, std::span<char> value);

}  // namespace kv
