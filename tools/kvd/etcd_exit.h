// The exit codes of etcd's server, which kvd uses under that name.
#pragma once

#include "tools/common/cli/options.h"

namespace tools::kvd {

inline constexpr int kEtcdExitFailure = 1;
/// Go exits with it after a crash, if it cannot create a thread, and if it cannot parse an option.
inline constexpr int kEtcdExitAbort = 2;

/// Converts an exit code of kvd(8). Those of etcd stay as they are.
int etcd_exit_code(int code);

/// Returns whether a value on the command line is not of the type of its option: a switch, a number, a
/// duration or URLs. etcd then exits as for an unknown option.
bool has_malformed_option(const Settings& settings);

/// From now on, a crash, SIGQUIT or a lack of threads ends the process with kEtcdExitAbort. Must be called
/// before exit_on_lack_of_threads().
void crash_as_etcd();

}  // namespace tools::kvd
