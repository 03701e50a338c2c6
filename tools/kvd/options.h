// The table of all options of kvd. The command line, the environment, the configuration file, --help, the
// shell completion and the check of the values are derived from it, and so is the man page.
#pragma once

#include "tools/common/cli/options.h"
#include "tools/kvd/values.h"

namespace tools::kvd {

/// Returns the table. common() has all options, ordered by group; those without a group are only for
/// compatibility with etcd, and --help does not list them. own() has options of very old versions of etcd.
const OptionTables& option_tables();

/// Returns whether an option restricts or records access, so that a member would run less protected if its
/// value were lost. Without its own certificate, a member that needs one does not start at all.
bool is_protection(std::string_view name);
/// Returns whether it also names a file. If such an option is empty, a variable was probably not set.
bool is_file_of_protection(std::string_view name);

/// Returns what the long help adds to the line of an option, or to the heading of a group. Empty if nothing.
std::string_view note_on(std::string_view name);

/// Rewrites each value that etcd accepts (Go's spellings, 0, the empty string) to the plain one with the same
/// meaning. Where kvd has no such value, it takes the nearest one, and adds a warning. Invalid values stay as
/// they are.
Settings with_plain_values(Settings settings, std::vector<std::string>& warnings);

/// Sets the fields that the table names, in its order.
void set_fields(SettingsReader& reader, Config& config);

/// Returns a line `name = value  # source` for each supported option. `config` is the result of
/// check_settings() for `given`.
std::string effective_settings(const Settings& given, const Config& config);

}  // namespace tools::kvd
