// Tells apart backups of the same state whose values are encoded differently.
#pragma once

#include <memory>
#include <string>

#include "tools/backups/input.h"

namespace tools {

/// A server decompresses the values for an older client. Unless the history was compacted, that changes the
/// hash of the state, so members must not mix such a backup with others. Returns a text that differs between
/// them. It is empty for a backup that cannot have been converted.
///
/// `input` must be at its beginning, and is there again afterwards. If it can be read only once, it is
/// replaced by a copy in the directory `work`.
Outcome<std::string> read_variant(std::unique_ptr<Input>& input, const std::string& work);

}  // namespace tools
