// Builds a valid state from the damaged files of a member.
#pragma once

#include <memory>
#include <string>

#include "libkv/export.h"
#include "libkv/machine/states/complete_state.h"
#include "libkv/salvage/state_salvager.h"

namespace kv {

/// A new state in a directory of its own.
struct RebuiltState {
  std::unique_ptr<KvStateMachine> machine;
  SalvagedState content;
};

/// Builds a state in the directory `work`, which must exist on `disk`, from the newest database of a member
/// that can be read. `files` are those of the member, and are not changed. Fails with kCorruption if nothing
/// can be read. `paths.log` is empty if no log will be applied afterwards.
KV_EXPORT raft::Result<RebuiltState> rebuild_state(leveldb::Env& files, const MemberPaths& paths,
                                                   std::uint64_t cluster_id, leveldb::Env& disk,
                                                   const std::string& work);

/// Applies the entries of a damaged log that follow machine.applied(), up to the first one that cannot be
/// read. This includes entries that are not known to be committed, as all of them may be needed.
KV_EXPORT raft::Result<void> apply_damaged_log(KvStateMachine& machine, leveldb::Env& files,
                                               const std::string& log);

}  // namespace kv
