// Turns the bytes of a text file into text. Every reader of files that people edit uses this.
#pragma once

#include <string>
#include <string_view>

#include "libraft/base/result.h"
#include "libraft/export.h"

namespace raft {

/// Returns the text with \n at the ends of its lines, and without byte order marks at their beginnings, where
/// concatenated files have them. UTF-16 that begins with its mark is converted to UTF-8. Other bytes are left
/// as they are, so that a comment may be in any encoding: check what is used with is_utf8().
///
/// Fails with kInvalidArgument for damaged UTF-16, a NUL, or a carriage return that no line feed follows.
/// The error's `where` is "line N".
RAFT_EXPORT Result<std::string> text_of_file(std::string_view bytes);

/// Returns whether `text` has one of the no-break spaces that come with text from web pages and word
/// processors.
RAFT_EXPORT bool has_no_break_space(std::string_view text);

}  // namespace raft
