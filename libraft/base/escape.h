// Makes arbitrary bytes, such as keys, names and paths, safe for a terminal, a log or a shell.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "libraft/export.h"

namespace raft {

/// Returns one line in which every character is visible. Printable UTF-8 is copied; everything else is
/// written as \n, \t, \xHH, \uHHHH and so on. Applying it twice changes nothing more.
RAFT_EXPORT std::string printable(std::string_view bytes);

/// Like printable(), for text of several lines: copies tabs, line ends, and all characters that a terminal
/// does not take as commands.
RAFT_EXPORT std::string printable_text(std::string_view bytes);

/// Writes bytes in double quotes with the escapes of Go's %q: those of printable(), \" and \\.
RAFT_EXPORT std::string quote(std::string_view bytes);

/// For fields of a log: writes double quotes, backslashes and everything except printable ASCII as \xHH.
/// Replaces what follows the first `bytes_max` bytes with "...".
RAFT_EXPORT std::string escape_ascii(std::string_view bytes, std::size_t bytes_max);

/// Returns a word that a shell reads as `bytes`: unchanged if possible, else in single quotes, or in $'...'
/// if printable() would change it.
RAFT_EXPORT std::string shell_word(std::string_view bytes);

}  // namespace raft
