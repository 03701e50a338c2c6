// Tells the user when an argument selects other keys than were probably meant.
//
// A hint costs requests, and a missing key is normal in a script. So hints are for terminals, and never
// change a result.
#pragma once

#include <cstdint>
#include <string>

#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// Returns the number of keys in a range at `revision` (0: the latest).
Outcome<std::int64_t> count_keys(const Context& context, const KeyRange& range, std::int64_t revision);

/// For a key or a prefix that has matched nothing: points out a directory, a wildcard, or a leading slash
/// that is missing or surplus. Returns whether a hint was printed.
bool hint_at_similar_keys(const Context& context, const KeyRange& range, std::int64_t revision);

/// The same for a command that fails for this reason. A key that ends with a slash is rarely meant as one, so
/// scripts get the explanation for it too.
bool explain_missing_key(const Context& context, const KeyRange& range, std::int64_t revision);

/// Points out that a prefix such as app covers more than the directory app/.
void hint_at_neighbours(const Context& context, const std::string& prefix);

/// For a request for `key` that was denied: points out a permission of the user for a directory of this key,
/// which lacks --prefix.
void hint_at_narrow_permission(const Context& context, const std::string& key);

}  // namespace tools::kvctl
