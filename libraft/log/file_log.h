// What libraft knows about the logs of open_log_store() beyond their interface.
#pragma once

#include <string>

#include "libraft/log/log_store.h"

namespace raft {

/// Returns LogOptions::path, or an empty string if the program has implemented `log` itself.
std::string directory_of_log(const LogStore& log);

}  // namespace raft
