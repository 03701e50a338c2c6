// A state machine that can apply entries before the log of its member has them
// (libraft/README.md#applying-ahead-of-a-slow-disk). It is not installed: a driver passes the state machines
// of other programs only entries that are in their own log.
#pragma once

#include "libraft/core/types.h"
#include "libraft/disk/write_behind.h"
#include "libraft/export.h"
#include "libraft/node/state_machine.h"

namespace raft {

/// Its snapshots, and what sync() makes durable, end at WriteBehind::stored().
class RAFT_EXPORT EarlyStateMachine : public StateMachine {
 public:
  /// What it asks before each write to its files. If this is null, it is an ordinary state machine.
  [[nodiscard]] virtual WriteBehind* write_behind() = 0;
  /// False for an entry that has effects besides those writes, such as a configuration. Thread: any.
  [[nodiscard]] virtual bool may_apply_early(const Entry& entry) const = 0;
};

}  // namespace raft
