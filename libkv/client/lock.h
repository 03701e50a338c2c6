// The queue of the clients that wait for a lock, or campaign in an election. It has the same keys as in
// etcd's client library, so that kvctl and other clients use the same locks and elections.
#pragma once

#include <cstdint>
#include <string>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/client.h"
#include "tools/common/outcome.h"
#include "tools/kvctl/process/notifier.h"

namespace tools::kvctl {

/// An entry in the queue: a key below NAME/ that is attached to our lease. The client with the oldest key
/// holds the lock NAME.
struct QueueEntry {
  std::string name;
  std::string key;            ///< NAME/ followed by the lease ID in hexadecimal
  std::int64_t revision = 0;  ///< create revision of the key; increases with every new holder
  std::int64_t acquired_revision =
      0;  ///< revision of the store when this entry became the first; 0 before that
};

/// Adds an entry at the end of the queue. Fails like Client::call.
Outcome<QueueEntry> join_queue(Client& client, const std::string& name, std::int64_t lease,
                               const std::string& value);

/// Waits until the entry is the first in the queue, and returns true. Returns false if `stop` returns true or
/// `deadline` has passed.
Outcome<bool> wait_for_turn(Client& client, Notifier& notifier, QueueEntry& entry, SteadyTime deadline,
                            const Predicate& stop);

/// Reads the key of our entry. The response is empty if the key was deleted, and our entry with it.
Outcome<etcdserverpb::RangeResponse> read_entry(Client& client, const QueueEntry& entry);

/// Reads the oldest key below NAME/, which is that of the current holder.
Outcome<etcdserverpb::RangeResponse> read_holder(Client& client, const std::string& name);

}  // namespace tools::kvctl
