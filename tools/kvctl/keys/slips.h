// Warns of command lines and input that are valid, but often not what the user meant. Scripts may rely on
// them, so they are not refused.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// Prints a warning, also with --quiet. A change of keys that follows says how it is undone (see undo.h).
void warn_of_slip(Io& io, const std::string& text);

/// Warns if a key or another name begins or ends with white space.
void warn_of_outer_white_space(Io& io, std::string_view name);

/// Does that for the arguments of a command, and warns of one that is one of the command's switches without
/// its dashes. Arguments after -- are taken as meant.
void warn_of_odd_arguments(const Context& context, const CommandSpec& command);

/// The same for a put or a del in a transaction, whose `words` were `parsed` with `options`.
void warn_of_odd_request(Io& io, std::span<const OptionSpec> options, const ParsedOptions& parsed,
                         const std::vector<std::string>& words);

/// Warns if the `options` of a deletion have two keys, but not --range. Returns whether there is a range
/// between them.
bool warn_of_implied_range(Io& io, const ParsedOptions& options);

/// Gives a user at a terminal the time to read a warning and to press Ctrl-C, as etcdctl does.
void pause_before_deletion(const Context& context);

}  // namespace tools::kvctl
