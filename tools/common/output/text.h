// Converts bytes, numbers, durations and sizes to and from text, for options and output.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <ostream>
#include <string>
#include <string_view>

#include "libraft/base/duration.h"
#include "libraft/base/escape.h"
#include "libraft/base/units.h"

namespace tools {

using raft::format_bytes;
using raft::format_duration;
using raft::format_fixed;
using raft::format_hex;
using raft::parse_duration_with_unit;
using raft::parse_integer;
using raft::parse_number;
using raft::printable;
using raft::printable_text;
using raft::quote;
using raft::shell_word;

/// Like parse_duration_with_unit(), but also accepts a number of seconds without a unit.
std::optional<std::chrono::nanoseconds> parse_duration(std::string_view text);

/// Parses a number of bytes: "4096", in powers of 1000 ("20 kB", "1.5GB", "2G"), or in powers of 1024
/// ("8GiB", "8Gi"). The case of the unit does not matter.
std::optional<std::int64_t> parse_size(std::string_view text);

/// Writes each byte as \xHH, like etcdctl --hex.
std::string hex_escape(std::string_view bytes);

/// Formats the ID of a cluster, a member or a lease as etcd does: in lower-case hexadecimal, without padding.
std::string id_text(std::uint64_t id);

/// Decodes hexadecimal digits of either case, or the \xHH form above. Returns nothing if `text` is neither.
std::optional<std::string> hex_decode(std::string_view text);

/// Reads a double-quoted string from the front of `text` and removes it there. Accepts all escapes of Go,
/// including those that quote() writes. If `text` does not begin with a valid string, returns nothing and
/// leaves it unchanged.
std::optional<std::string> unquote(std::string_view& text);

/// Records in the stream whether it writes to a terminal. By default, it does not. The following functions
/// escape what a person reads on a terminal, and are exact if a program reads it.
void set_terminal(std::ostream& out, bool is_terminal);

/// Returns a key or a name as it is to be written to `out`: on a terminal, see raft::printable().
std::string name_for(std::ostream& out, std::string_view bytes);

/// Like name_for(), for listings that are always UTF-8: for programs, other bytes are written by
/// hex_escape().
std::string utf8_name_for(std::ostream& out, std::string_view bytes);

/// Returns a value as it is to be written to `out`: on a terminal, see raft::printable_text().
std::string value_for(std::ostream& out, std::string_view bytes);

}  // namespace tools
