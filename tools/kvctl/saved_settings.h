// Connection settings that are saved in files, as named contexts. See FILES in kvctl(1).
#pragma once

#include <istream>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "tools/common/cli/options.h"

namespace tools::kvctl {

struct SavedSettings {
  std::string current = "default";  ///< the context to use without --context
  /// The values of options, by the names of the contexts and of the options.
  std::map<std::string, std::map<std::string, std::string>> contexts;
};

/// Parses the content of the file `path`. Relative paths in it start at its directory. Fails with
/// kExitConfig.
Outcome<SavedSettings> parse_saved_settings(std::istream& in, const std::string& path);

/// Parses a command line. Common options that are neither there nor in the environment come from a context.
Outcome<ParsedOptions> parse_with_saved_settings(std::span<const OptionSpec> own,
                                                 std::vector<std::string> words,
                                                 const Environment& environment);

}  // namespace tools::kvctl
