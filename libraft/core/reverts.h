// How a member notices that its disk has gone back in time. libraft/README.md#reverted-disks explains the
// rules, and tests/model/reverts.pml checks them.
#pragma once

#include "libraft/core/roles.h"
#include "libraft/core/shared_state.h"

namespace raft {

/// Records the last committed entry that each voter has acknowledged to this leader.
void record_stored_entries(const Leader& leader, SharedState& shared);

/// Learns what the sender of `message` knows about the voters' logs. If that proves that this member's log
/// has been longer, the member counts as a copy from now on (copied_log.h). A leader steps down then. A sole
/// voter that has led since reports Effects::lost_history. Called before the message is processed.
RoleChange check_for_revert(const Role& role, SharedState& shared, NodeId from, const Message& message);

/// Whether this member's log lacks the entry that it is known to have stored.
bool lacks_stored_entry(const SharedState& shared);

/// Whether `append` is from a sole voter that knows nothing of the larger cluster to which this member
/// belongs. `has_other_leader`: this member leads, or has heard from another leader within an election
/// timeout.
bool is_from_outdated_sole_voter(const SharedState& shared, const AppendEntries& append,
                                 bool has_other_leader);

}  // namespace raft
