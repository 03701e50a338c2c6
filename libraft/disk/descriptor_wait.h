// When opening a file waits for a free file descriptor. Thread-safe.
#pragma once

#include <leveldb/status.h>

#include <functional>
#include <string>

namespace raft {

/// Calls `open` until there is a free file descriptor for `path`. Nothing is wrong with the disk if there is
/// none, and nothing has happened yet, so the call can be repeated, unlike after other errors. Gives up after
/// descriptor_wait().
leveldb::Status with_descriptor(const std::string& path, const std::function<leveldb::Status()>& open);

}  // namespace raft
