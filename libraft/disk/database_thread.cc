#include "libraft/disk/database_thread.h"

#include <memory>
#include <stop_token>

#include "libraft/base/worker.h"

namespace raft {
namespace {

/// Never destroyed, as the destructor of another static object may close a database.
Worker& database_worker() {
  static Worker* const worker = std::make_unique<Worker>(Worker::Options{.name = "leveldb"}).release();
  return *worker;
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
