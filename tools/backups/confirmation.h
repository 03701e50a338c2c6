// Asks the member in a data directory how far its cluster has got (libkv/directory/backup_notes.h).
#pragma once

#include <chrono>
#include <string>

#include "libkv/directory/backup_notes.h"
#include "tools/common/cli/outcome.h"

namespace tools {

/// Asks without waiting for the answer. Fails with kExitNoPermission if the directory cannot be written.
Outcome<void> ask_for_confirmation(const std::string& data_dir);

/// Returns a confirmation whose time is not before the call. Fails with kExitUnavailable if the member has
/// not taken the request after `start_limit`, or a majority has not answered after `limit`.
Outcome<kv::Confirmation> confirm(const std::string& data_dir, std::chrono::milliseconds start_limit,
                                  std::chrono::milliseconds limit);

}  // namespace tools
