// The names of the files on a remote (FORMAT.md#a-remote-copy). They say what can be restored, so that this
// is known without the private key. Pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "libkv/backup/catalog.h"

namespace kv::backup {

inline constexpr std::string_view kEncryptedSuffix = ".age";
/// The key of files that are not encrypted.
inline constexpr std::uint64_t kNoKey = 1;

/// Return the beginning of a name, for stored_name(). Without a key, it has the short form of older versions.
KV_EXPORT std::string remote_stem(const Backup& backup);
KV_EXPORT std::string remote_stem(const Piece& piece);
/// `bytes` is the size of the file as it is uploaded. `writer` tells apart uploaders, unless it is 0.
KV_EXPORT std::string stored_name(const std::string& stem, std::uint64_t bytes, bool is_encrypted,
                                  std::uint64_t writer = 0);

/// Reads lines with the size and the name of a file, separated by a space. Files with other names are
/// ignored, and those with another size than in their name are unfinished.
KV_EXPORT Catalog parse_listing(std::string_view listing);

}  // namespace kv::backup
