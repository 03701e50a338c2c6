#include "libkv/member/peers.h"

#include <algorithm>
#include <utility>

#include "libkv/member/node_options.h"
#include "libraft/core/describe.h"

namespace kv::member {
namespace {

void add_missing(const std::vector<std::string>& urls, std::vector<std::string>& to) {
  for (const std::string& url : urls) {
    if (std::ranges::find(to, url) == to.end()) to.push_back(url);
  }
}

}  // namespace

Peers::Peers(const Config& config, const MemberList& member_list, bool urls_changed,
             raft::PeerTransport& transport, raft::LogSink log)
    : config_(config),
      self_(member_list.self),
      urls_changed_(urls_changed),
      transport_(transport),
      log_(std::move(log)),
      table_(member_list.members) {
  for (const kv::MemberInfo& member : member_list.members) {
    if (member.id != self_) connected_.insert(member.id);
  }
}

void Peers::log_names(const std::vector<kv::MemberInfo>& members) {
  for (const kv::MemberInfo& member : members) {
    if (member.id == self_ || member.name.empty()) continue;
    const raft::LogFields fields{{"peer", raft::describe(member.id)},
                                 {"name", member.name, true},
                                 {"peer_urls", raft::comma_list(member.peer_urls)}};
    const std::string line = raft::log_line("", fields);
    if (std::exchange(logged_names_[member.id], line) != line)
      log_event(log_, raft::LogLevel::kInfo, "peer-identified", fields);
  }
}

void Peers::connect(const std::vector<kv::MemberInfo>& members) {
  const std::lock_guard lock(mutex_);
  std::erase_if(reported_, [&](const kv::MemberInfo& member) {
    const auto entry = std::ranges::find(members, member.id, &kv::MemberInfo::id);
    return entry != members.end() && std::ranges::find(table_, *entry) == table_.end();
  });
  table_ = members;
  update_transport();
}

void Peers::add(const std::vector<kv::MemberInfo>& members) {
  const std::lock_guard lock(mutex_);
  reported_ = members;
  update_transport();
}

/// Requires the lock.
void Peers::update_transport() {
  std::vector<kv::MemberInfo> members;
  for (const kv::MemberInfo& member : table_) members.push_back(with_configured_urls(member));
  for (const kv::MemberInfo& member : reported_) {
    const auto known = std::ranges::find(members, member.id, &kv::MemberInfo::id);
    if (known == members.end()) {
      members.push_back(member);
    } else {
      add_missing(member.peer_urls, known->peer_urls);
    }
  }
  std::set<raft::NodeId> current_peers;
  for (const kv::MemberInfo& member : members) {
    if (member.id == self_) continue;
    current_peers.insert(member.id);
    const auto address = address_of(member);
    const auto known = address ? transport_.set_peer(*address) : raft::fail(address.error());
    if (!known) {
      log_event(log_, raft::LogLevel::kWarning, "peer-address-invalid",
                {{"peer", raft::describe(member.id)}, {"error", known.error().text()}});
    }
  }
  for (raft::NodeId former_peer : connected_) {
    if (!current_peers.contains(former_peer)) transport_.remove_peer(former_peer);
  }
  connected_ = std::move(current_peers);
}

/// Adds the peer URLs in --initial-cluster to those in the table of members. If a whole cluster has moved,
/// all URLs in the table are outdated, but the option may have been updated together with this member's own
/// URLs. If this member has got the address of another one, they may all have been shuffled, so it tries
/// every address for every member. The handshake tells who is there.
kv::MemberInfo Peers::with_configured_urls(kv::MemberInfo member) const {
  if (!urls_changed_) return member;
  const auto configured = config_.initial_cluster.find(member.name);
  if (configured != config_.initial_cluster.end()) add_missing(configured->second, member.peer_urls);
  const std::vector<std::string> own = texts(config_.initial_advertise_peer_urls);
  const bool is_shuffled = std::ranges::any_of(table_, [&](const kv::MemberInfo& other) {
    return other.id != self_ && std::ranges::find_first_of(other.peer_urls, own) != other.peer_urls.end();
  });
  if (!is_shuffled) return member;
  for (const kv::MemberInfo& other : table_) add_missing(other.peer_urls, member.peer_urls);
  return member;
}

std::vector<kv::api::PeerMetrics> Peers::metrics() const {
  std::vector<kv::api::PeerMetrics> all;
  for (const raft::PeerCounters& peer : transport_.counters().peers) {
    all.push_back({.peer = raft::describe(peer.peer),
                   .connected = peer.connected,
                   .bytes_sent = peer.bytes_sent,
                   .send_failures = peer.messages_dropped,
                   .bytes_received = peer.bytes_received});
  }
  return all;
}

void Peers::observe_round_trips(kv::api::Metrics& metrics) const {
  for (const raft::PeerCounters& peer : transport_.counters().peers) {
    if (!peer.connected || peer.round_trip_us == 0) continue;
    metrics.observe_round_trip(raft::describe(peer.peer), std::chrono::microseconds(peer.round_trip_us));
  }
}

}  // namespace kv::member
