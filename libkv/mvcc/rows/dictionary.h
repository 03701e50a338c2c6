// Compression with zstd and the built-in dictionary (libkv/mvcc/FORMAT.md#the-dictionary).
//
// Thread: any. The dictionary is loaded on first use, and each thread that uses it keeps zstd's working
// memory, which does not affect the results.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

namespace kv {

/// The content of kubernetes_1.dict.
std::string_view dictionary_bytes();

/// Whether the value begins like an object of Kubernetes, in protobuf or JSON.
bool suits_dictionary(std::string_view value);

/// Returns the size of the frame, or 0 if it does not fit.
std::size_t compress_with_dictionary(std::string_view value, std::span<char> frame);
/// Returns false unless `frame` is a single frame whose content has exactly the size of `value`.
[[nodiscard]] bool decompress_with_dictionary(std::string_view frame, std::span<char> value);

}  // namespace kv
