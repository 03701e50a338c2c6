// Conversions between bytes and text: hexadecimal digits and quoted strings.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "libraft/base/escape.h"

namespace tools {

using raft::printable;
using raft::printable_text;
using raft::quote;
using raft::shell_word;

/// Writes each byte as \xHH, like etcdctl --hex.
std::string hex_escape(std::string_view bytes);

/// Appends a code point in UTF-8.
void append_utf8(std::string& out, std::uint32_t point);

/// Formats the ID of a cluster, a member or a lease as etcd does: in lower-case hexadecimal, without padding.
std::string id_text(std::uint64_t id);

/// Decodes hexadecimal digits of either case, or the \xHH form above. Returns nothing if `text` is neither.
std::optional<std::string> hex_decode(std::string_view text);

/// Reads a double-quoted string from the front of `text` and removes it there. Accepts all escapes of Go,
/// including those that quote() writes. If `text` does not begin with a valid string, returns nothing and
/// leaves it unchanged.
std::optional<std::string> unquote(std::string_view& text);

}  // namespace tools
