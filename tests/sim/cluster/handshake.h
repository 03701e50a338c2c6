// The handshake between two simulated peer ports.
#pragma once

#include "libraft/net/handshake.h"
#include "libraft/net/options.h"

namespace sim {

/// Returns whether `other` accepts a connection that is meant for the member `id`. If not, tells both sides
/// what libraft/net/peer_listener.cc would.
inline bool shake_hands(const raft::AsioTransportOptions& own, raft::NodeId id,
                        const raft::AsioTransportOptions& other) {
  const raft::Hello hello{.cluster_id = own.cluster_id, .sender = own.self, .receiver = id};
  if (const auto refusal = raft::check_hello(hello, {.cluster_id = other.cluster_id, .self = other.self})) {
    if (refusal->code != raft::RefusalCode::kCluster) return false;
    other.on_other_cluster(own.cluster_id, id);
    if (other.on_other_leader && own.is_leader()) other.on_other_leader(own.cluster_id, id);
    return false;
  }
  if (!other.is_removed(own.self)) return true;
  own.on_removed("");
  return false;
}

}  // namespace sim
