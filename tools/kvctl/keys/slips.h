// Refuses requests that are well-formed, but likely to be mistakes, and says how to make them on purpose.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/kvctl/advice.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {

/// A corrected request. It keeps the options that were typed.
struct Remedy {
  CommandWords options;  ///< additional ones
  CommandWords arguments;
  bool needs_separator = false;  ///< the arguments must follow --, even if none begins with a dash
};

struct Slip {
  std::string text;  ///< what is wrong; if there are remedies, it ends with what they do
  std::vector<Remedy> remedies;
  std::string_view wrong_option;  ///< one that the remedies leave out
};

/// Whether a name begins or ends with white space, as one from a file with CRLF does.
bool has_outer_white_space(std::string_view name);

/// Whether an argument stands for standard input. A dash right after -- does not. One that comes later does,
/// as in `put -- "$key" -`, where -- only protects the key.
bool names_input(const ParsedOptions& options, std::size_t position, std::size_t arguments_before_separator);

/// Returns the error for a slip in the command line of `command`, with a line for each remedy.
std::unexpected<Failure> refuse_slip(const Context& context, const CommandSpec& command, const Slip& slip);

/// Fails with kExitUsage if the command line has a slip. In a read, that is only an option which would be
/// taken for the end of a range.
Outcome<void> check_for_slips(const Context& context, const CommandSpec& command, bool only_reads);

/// The same for a request in a transaction, whose `words` were `parsed` with the options of `request`.
Outcome<void> check_for_slips(const CommandSpec& request, const std::vector<std::string>& words,
                              const ParsedOptions& parsed, bool follows_etcd);

}  // namespace tools::kvctl
