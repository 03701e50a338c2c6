#include "libkv/member/peers.h"

#include <algorithm>
#include <utility>

#include "libkv/member/peer_schemes.h"
#include "libkv/server/membership/reconfiguration.h"
#include "libraft/core/describe.h"

namespace kv::member {
namespace {

constexpr std::chrono::seconds kLookupInterval{5};
constexpr std::chrono::minutes kSchemeWarningInterval{1};
/// The time for which each call of look_up() works on the requests.
constexpr std::chrono::milliseconds kLookupTime{5};

void add_missing(const std::vector<std::string>& urls, std::vector<std::string>& to) {
  for (const std::string& url : urls) {
    if (std::ranges::find(to, url) == to.end()) to.push_back(url);
  }
}

}  // namespace

Peers::Peers(const Config& config, const MemberList& member_list, bool urls_changed,
             raft::PeerTransport& transport, raft::LogSink log)
    : config_(config),
      cluster_(member_list.cluster),
      self_(member_list.self),
      urls_changed_(urls_changed),
      transport_(transport),
      log_(std::move(log)) {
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

void Peers::check_own_schemes(const std::vector<kv::MemberInfo>& members, Clock::time_point now) {
  const kv::MemberInfo* const self = find_member(members, self_);
  if (self == nullptr || now < next_scheme_warning_) return;
  const std::vector<std::string> wrong = urls_with_wrong_scheme(config_, self->peer_urls);
  if (wrong.empty()) return;
  next_scheme_warning_ = now + kSchemeWarningInterval;
  std::vector<std::string> right = self->peer_urls;
  for (const std::string& url : wrong) std::erase(right, url);
  add_missing(with_other_schemes(wrong), right);
  const std::string advice =
      peer_tls_of(config_)
          ? "restart this member with the scheme of its URLs, or run: "
          : "all members need --peer-cert-file before a URL changes to https; before you restart any, run: ";
  log_event(log_, raft::LogLevel::kWarning, "peer-scheme-mismatch",
            {{"urls", raft::comma_list(wrong)},
             {"listen_peer_urls", raft::comma_list(texts(config_.listen_peer_urls))},
             {"action", advice + "kvctl member update " + raft::describe(self_) +
                            " --peer-urls=" + raft::comma_list(right)}});
}

void Peers::look_up(ReplicaServer& server, const std::vector<kv::MemberInfo>& known, Clock::time_point now) {
  if (server.has_leader()) led_at_ = now;
  const bool is_lost = known.empty() || now - led_at_ >= kLookupInterval;
  if (!lookup_ && now >= next_lookup_ && (must_ask_.exchange(false) || is_lost)) {
    next_lookup_ = now + kLookupInterval;
    std::vector<std::string> urls = without_outdated_http(config_, peer_urls_in_settings(config_));
    for (const kv::MemberInfo& member : known) {
      if (const auto dialled = urls_to_dial(config_, member.peer_urls)) add_missing(texts(*dialled), urls);
    }
    for (const std::string& own : texts(config_.initial_advertise_peer_urls)) std::erase(urls, own);
    static_cast<void>(lookup_.emplace(config_).ask(urls));  // those before an error are enough
  }
  while (lookup_ && !lookup_->is_done()) {
    const auto response = lookup_->next(kLookupTime);
    if (!response) return;
    if (!response->list || response->list->cluster != cluster_) continue;
    const std::vector<kv::MemberInfo>& listed = response->list->members;
    for (const kv::MemberInfo& member : listed) {
      if (member.id != self_) server.add_peer_urls(member.id, with_configured_urls(member, listed).peer_urls);
    }
  }
  lookup_.reset();
}

void Peers::connect(const std::vector<kv::MemberInfo>& members) {
  std::set<raft::NodeId> current_peers;
  for (const kv::MemberInfo& member : members) {
    if (member.id == self_) continue;
    current_peers.insert(member.id);
    const auto urls =
        urls_to_dial(config_, (urls_changed_ ? with_configured_urls(member, members) : member).peer_urls);
    const auto known = urls ? transport_.set_peer_urls(member.id, *urls) : raft::fail(urls.error());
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
kv::MemberInfo Peers::with_configured_urls(kv::MemberInfo member,
                                           const std::vector<kv::MemberInfo>& table) const {
  const auto configured = config_.initial_cluster.find(member.name);
  if (configured != config_.initial_cluster.end())
    add_missing(without_outdated_http(config_, configured->second), member.peer_urls);
  if (!urls_changed_) return member;
  if (member.name.empty())
    add_missing(without_outdated_http(config_, peer_urls_in_settings(config_)), member.peer_urls);
  const std::vector<std::string> own = texts(config_.initial_advertise_peer_urls);
  const bool is_shuffled = std::ranges::any_of(table, [&](const kv::MemberInfo& other) {
    return other.id != self_ && std::ranges::find_first_of(other.peer_urls, own) != other.peer_urls.end();
  });
  if (!is_shuffled) return member;
  for (const kv::MemberInfo& other : table) add_missing(other.peer_urls, member.peer_urls);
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
