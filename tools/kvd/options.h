// The table of all options of kvd. The command line, the environment, the configuration file, --help, the
// shell completion and the check of the values are derived from it, and a test compares it with the man page.
#pragma once

#include "tools/common/cli/options.h"
#include "tools/kvd/config.h"

namespace tools::kvd {

/// Returns the table. common() has all options, ordered by group; those without a group are only for
/// compatibility with etcd, and --help does not list them. own() has options of very old versions of etcd.
const OptionTables& option_tables();

/// Parses the URLs of an option. Those of options for peers cannot be Unix sockets.
raft::Result<std::vector<Url>> read_urls(const ParsedOptions& options, std::string_view name);

/// Sets the fields that the table names.
void set_fields(const ParsedOptions& options, Config& config);

}  // namespace tools::kvd
