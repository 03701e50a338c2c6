#include "libkv/server/waiting_writes.h"

#include <leveldb/iterator.h>

#include <chrono>
#include <thread>

#include "libraft/disk/write_behind.h"

namespace kv {
namespace {

constexpr std::chrono::milliseconds kPollInterval{10};
/// A member is short of memory once a quarter of the leader's window of unacknowledged bytes is used, or half
/// of its own memory for waiting writes. The rest must last until its clients have moved to other members.
constexpr std::uint64_t kWindowDivisor = 4;
constexpr std::uint64_t kMemoryDivisor = 2;

}  // namespace

bool await_waiting_writes(const KvStateMachine& machine, const std::function<bool()>& go_on) {
  const raft::WriteBehind* const writes = machine.write_behind();
  if (writes == nullptr) return true;
  const auto are_made = writes->barrier();
  while (!are_made() && go_on()) std::this_thread::sleep_for(kPollInterval);
  return are_made();
}

std::unique_ptr<DatabaseSnapshot> unreadable_rows(const KvStateMachine& machine) {
  std::unique_ptr<leveldb::Iterator> none(leveldb::NewErrorIterator(leveldb::Status::IOError(
      "the disk hangs or has failed, and lacks the last writes; take the backup from another member")));
  return std::make_unique<DatabaseSnapshot>(std::move(none), machine.directories().front(), nullptr);
}

std::uint64_t waiting_bytes(const KvStateMachine& machine) {
  const raft::WriteBehind* const writes = machine.write_behind();
  return writes == nullptr ? 0 : writes->backlog().bytes;
}

bool is_short_of_memory(const KvStateMachine& machine, const raft::CoreOptions& options) {
  const raft::WriteBehind* const writes = machine.write_behind();
  if (writes == nullptr || writes->is_empty()) return false;
  const raft::WriteBehind::Backlog backlog = writes->backlog();
  return backlog.unlogged_bytes >= options.inflight_bytes_max / kWindowDivisor ||
         backlog.bytes >= raft::WriteBehind::kBytesMax / kMemoryDivisor;
}

}  // namespace kv
