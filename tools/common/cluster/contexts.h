// Contexts: connection settings that are saved in files under a name; see FILES in kvctl(1).
#pragma once

#include <istream>
#include <map>
#include <string>
#include <vector>

#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"

namespace tools {

struct SavedSettings {
  std::string current = "default";  ///< the context to use without --context
  /// The values of options, by the names of the contexts and of the options.
  std::map<std::string, std::map<std::string, std::string>> contexts;
  std::map<std::string, std::vector<std::string>> warnings;  ///< by the names of the contexts
};

/// Parses the content of the file `path`. Relative paths in it start at its directory, unless they begin
/// with ~ or $. Fails with kExitConfig.
Outcome<SavedSettings> parse_saved_settings(std::istream& in, const std::string& path);

/// Messages about files that cannot be read. The user may have meant a context in one of them.
struct UnreadFiles {
  std::vector<std::string> existing;
  std::vector<std::string> hidden;  ///< their directory is closed, so they may not exist
};

struct SavedContext {
  std::string name = "default";
  std::map<std::string, std::string> values;
  std::vector<std::string> warnings;
  UnreadFiles unread;  ///< among those that were searched before
};

/// Returns the context `name`, or the current one if the name is empty, from the first file that has it.
/// If no context is chosen and there is no default one, the result has no values.
Outcome<SavedContext> find_context(std::string name, const Environment& environment);

/// Returns the sorted names of the contexts in all files that are valid.
std::vector<std::string> context_names(const Environment& environment);

/// Returns a part of a message that lists them.
std::string describe_contexts(const Environment& environment);

}  // namespace tools
