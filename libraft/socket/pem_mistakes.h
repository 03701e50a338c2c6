// Names the usual mistakes with files of certificates and keys, for which OpenSSL has only internal codes, or
// no error at all. Only regular files are examined, because a pipe can be read only once.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "libraft/export.h"

namespace raft {

enum class PemItem : std::uint8_t { kCertificate, kPrivateKey };

/// For a file that could not be loaded. Returns what is wrong with it, such as "is empty"; nothing if it
/// seems to have the wanted item, or cannot be read.
RAFT_EXPORT std::optional<std::string> find_pem_mistake(const std::string& path, PemItem wanted);

/// Returns a warning, which begins with the path, if OpenSSL takes a block of the file for a comment.
RAFT_EXPORT std::optional<std::string> find_skipped_pem_block(const std::string& path);

}  // namespace raft
