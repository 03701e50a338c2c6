// Creates files and directories for the owner of the directory that they are in. So a service can still open
// its data after root has run the same program once. Only root is affected.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>

#include "libraft/export.h"

namespace raft {

/// To whom a new file belongs.
enum class Owner : std::uint8_t { kCaller, kOfDirectory };

/// Like openat() with O_CREAT and O_EXCL, and mkdirat(). It is no error if the owner cannot be changed.
RAFT_EXPORT int create_file_at(int directory, const std::string& path, int flags, mode_t mode, Owner owner);
RAFT_EXPORT int create_directory_at(int directory, const std::string& path, mode_t mode, Owner owner);

}  // namespace raft
