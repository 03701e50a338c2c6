// Implements FileSystem on the real file system.
#pragma once

#include <memory>
#include <string>

#include "libraft/directory/file_system.h"
#include "libraft/export.h"

namespace raft {

RAFT_EXPORT std::shared_ptr<FileSystem> make_machine_files();

/// Makes `path` absolute, so that it stays valid if the program changes its working directory. Returns it
/// unchanged if the working directory cannot be reached by its absolute path.
RAFT_EXPORT std::string anchored(const std::string& path);

}  // namespace raft
