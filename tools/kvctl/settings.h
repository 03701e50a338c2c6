// The options that all commands have: connection, time limits and output. Those for the connection can be
// saved in files, as named contexts; see FILES in kvctl(1).
#pragma once

#include <istream>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "tools/common/cli/options.h"
#include "tools/common/cluster/connection.h"
#include "tools/common/output/format.h"

namespace tools::kvctl {

using namespace kv::client;

struct Settings : kv::client::Settings {
  Format format = Format::kSimple;
  bool hex = false;
  bool decode = false;
  bool serializable = false;
  bool debug = false;
  bool quiet = false;
};

std::span<const OptionSpec> common_options();

bool same_address(const Endpoint& a, const Endpoint& b);

/// Makes the endpoints that have no scheme use TLS.
void use_tls_by_default(std::vector<Endpoint>& endpoints);

/// Reads all settings except for the user name and password.
Outcome<Settings> read_settings(const ParsedOptions& parsed);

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
