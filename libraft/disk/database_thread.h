// The thread for the background work of databases in an OverlayEnv, which lock nothing on the disk. LevelDB's
// own thread is created at its first use, where a failure throws with locks held.
#pragma once

#include <leveldb/status.h>

namespace raft {

/// Creates the thread, unless it exists. An Env calls this when LevelDB locks a database to open it.
leveldb::Status start_database_thread();

/// Implements leveldb::Env::Schedule().
void run_on_database_thread(void (*function)(void*), void* argument);

}  // namespace raft
