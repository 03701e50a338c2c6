// Reads snapshots and data directories of etcd.
#pragma once

#include <memory>
#include <string>

#include "tools/backups/input.h"

namespace tools {

/// Whether `path` is a data directory of etcd, or a file with a database of etcd.
bool is_from_etcd(const std::string& path);

/// Opens it without changing anything. Exit codes of failures: 65 if it is damaged or if the log of the
/// member has requests that its database may lack, 69 if etcd is running.
Outcome<std::unique_ptr<Input>> open_etcd(const std::string& path);

/// Whether `path` is a database of etcd without a checksum and without its log, so that it may be incomplete.
bool is_copied_etcd_database(const std::string& path);

}  // namespace tools
