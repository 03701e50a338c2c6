// Data directories for unit tests.
#pragma once

#include "libkv/directory/member_files.h"

namespace kv {

/// Creates the directory if necessary, and gives it to `owner`, as a first start does.
inline raft::Result<void> claim(const DataDirectory& directory, const Identity& owner) {
  RETURN_IF_ERROR(MemberFiles(directory).prepare());
  return MemberFiles(directory).claim(owner);
}

}  // namespace kv
