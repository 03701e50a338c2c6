// What the components of a member need to know about writes that wait for a slow disk
// (libraft/disk/write_behind.h). Thread: any.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "libkv/machine/state_machine.h"
#include "libraft/core/options.h"

namespace kv {

/// Waits until the files of the state have everything that is applied now. Gives up, and returns false, when
/// `go_on` returns false.
bool await_waiting_writes(const KvStateMachine& machine, const std::function<bool()>& go_on);

/// Rows whose reading fails with kIo, for a caller that has given up that wait.
std::unique_ptr<DatabaseSnapshot> unreadable_rows(const KvStateMachine& machine);

/// The bytes that are applied, but take no space in the files of the state yet.
std::uint64_t waiting_bytes(const KvStateMachine& machine);

/// Whether the member will soon have to stop applying, unless its disk makes progress. Either its own memory
/// runs out, or the leader stops sending entries because too many are not acknowledged.
bool is_short_of_memory(const KvStateMachine& machine, const raft::CoreOptions& options);

}  // namespace kv
