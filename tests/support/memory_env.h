// LevelDB exports its file system in memory, but only some packages install the header that declares it.
#pragma once

#include <leveldb/env.h>

namespace leveldb {

// NOLINTNEXTLINE(readability-identifier-naming)
LEVELDB_EXPORT Env* NewMemEnv(Env* base_env);

}  // namespace leveldb
