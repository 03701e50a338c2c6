// The handshake between two simulated peer ports.
#pragma once

#include "libraft/net/handshake.h"
#include "libraft/net/options.h"

namespace sim {

/// Whether each of two members of one cluster admits the other. The signatures are taken for valid.
inline bool admit_each_other(const raft::AsioTransportOptions& caller,
                             const raft::AsioTransportOptions& responder) {
  const auto proof_of = [](const raft::AsioTransportOptions& one, bool is_at_address) {
    return raft::PeerProof{
        .member = one.self, .key = one.key ? one.key->public_key() : "", .is_at_address = is_at_address};
  };
  return !caller.check_peer(proof_of(responder, true)) && !responder.check_peer(proof_of(caller, false));
}

/// Returns whether `other` accepts a connection that is meant for the member `id`. If not, tells both sides
/// what libraft/net/peer_listener.cc would.
inline bool shake_hands(const raft::AsioTransportOptions& own, raft::NodeId id,
                        const raft::AsioTransportOptions& other) {
  const raft::Hello hello{.cluster_id = own.cluster_id, .sender = own.self, .receiver = id};
  if (const auto refusal = raft::check_hello(hello, {.cluster_id = other.cluster_id, .self = other.self})) {
    if (refusal->code != raft::RefusalCode::kCluster) return false;
    if (!own.advertised_urls.empty()) other.on_other_urls(own.cluster_id, own.advertised_urls);
    other.on_other_cluster(own.cluster_id, id);
    if (other.on_other_leader && own.is_leader()) other.on_other_leader(own.cluster_id, id);
    return false;
  }
  if (!other.is_removed(own.self)) return admit_each_other(own, other);
  own.on_removed("");
  return false;
}

}  // namespace sim
