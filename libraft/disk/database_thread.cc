#include "libraft/disk/database_thread.h"

#include <unistd.h>

#include <map>
#include <memory>
#include <mutex>
#include <stop_token>

#include "libraft/base/worker.h"

namespace raft {
namespace {

/// Never destroyed, as the destructor of another static object may close a database. A child of fork() does
/// not inherit the thread, so it gets its own.
Worker& database_worker() {
  static std::mutex mutex;
  static auto* const workers = std::make_unique<std::map<pid_t, Worker>>().release();
  const std::lock_guard lock(mutex);
  return workers->try_emplace(::getpid(), Worker::Options{.name = "leveldb"}).first->second;
}

}  // namespace

leveldb::Status start_database_thread() {
  const auto started = database_worker().start();
  return started ? leveldb::Status::OK() : leveldb::Status::IOError(started.error().text());
}

void run_on_database_thread(void (*function)(void*), void* argument) {
  database_worker().add({.run = [function, argument](const std::stop_token&) { function(argument); }});
}

}  // namespace raft
