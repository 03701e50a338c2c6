// Reads snapshots of kvd and etcd from a file, a pipe, the data directory of a member, or a running member.
#pragma once

#include "tools/backups/input.h"

namespace tools {

/// Opens a file, standard input if `path` is "-", a data directory, or a running member if `path` is its URL.
/// Snapshots and data directories of etcd are converted to snapshots of kvd while they are read. Exit codes
/// of failures: 65 if the state is damaged, 66 if there is nothing, 69 if a member of etcd is running, 74 or
/// 77 if the file cannot be opened.
Outcome<std::unique_ptr<Input>> open_input(const std::string& path);

}  // namespace tools
