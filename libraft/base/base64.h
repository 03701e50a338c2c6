// Base64 encoding and decoding (RFC 4648).
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/export.h"

namespace raft {

enum class Base64 : std::uint8_t {
  kStandard,  ///< the standard alphabet, padded with '=' (RFC 4648, section 4)
  kUnpadded,  ///< the standard alphabet without padding, as gRPC recommends for binary metadata
  kUrl,       ///< the URL-safe alphabet without padding (RFC 4648, section 5)
};

RAFT_EXPORT std::string base64_encode(std::string_view bytes, Base64 form = Base64::kStandard);

/// Decodes text in the alphabet of `form`, with or without padding. Returns nothing if `text` is invalid:
/// characters of another alphabet, misplaced padding, or non-zero bits after the last byte.
RAFT_EXPORT std::optional<std::string> base64_decode(std::string_view text, Base64 form = Base64::kStandard);

/// Decodes text like Go's protojson does: accepts both alphabets and non-zero bits after the last byte,
/// ignores line ends, and needs no padding. The error is the position of the first invalid byte.
RAFT_EXPORT std::expected<std::string, std::size_t> base64_decode_lenient(std::string_view text);

}  // namespace raft
