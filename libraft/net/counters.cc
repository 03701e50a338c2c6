#include "libraft/net/counters.h"

namespace raft {
namespace {

constexpr std::size_t kPeersMax = 256;

}  // namespace

std::shared_ptr<PeerCounters> TransportStats::for_peer(NodeId peer) {
  std::lock_guard lock(mutex_);
  if (const auto found = peers_.find(peer); found != peers_.end()) return found->second;
  if (peers_.size() >= kPeersMax) return others_;
  return peers_[peer] = std::make_shared<PeerCounters>(peer);
}

void TransportStats::count_refusal(NodeId peer) {
  const std::lock_guard lock(mutex_);
  if (const auto found = peers_.find(peer); found != peers_.end()) found->second->refusals += 1;
}

TransportCounters TransportStats::read() const {
  TransportCounters counters{*this, {}};
  std::lock_guard lock(mutex_);
  for (const auto& [id, peer] : peers_) counters.peers.push_back(*peer);
  return counters;
}

}  // namespace raft
