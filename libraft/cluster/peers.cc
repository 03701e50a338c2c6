#include "libraft/cluster/peers.h"

#include <algorithm>
#include <utility>

#include "libraft/base/url_spelling.h"
#include "libraft/cluster/peer_requests.h"
#include "libraft/cluster/peer_schemes.h"
#include "libraft/core/describe.h"
#include "libraft/membership/reconfiguration.h"
#include "libraft/net/peer_url.h"

namespace raft {
namespace {

/// The time for which each call of look_up() works on the requests.
constexpr std::chrono::milliseconds kLookupTime{5};

void add_missing(const std::vector<std::string>& urls, std::vector<std::string>& to) {
  for (const std::string& url : urls) {
    if (std::ranges::find(to, url) == to.end()) to.push_back(url);
  }
}

}  // namespace

Result<AsioTransportOptions> transport_options(const ClusterConfig& config, const MemberList& member_list,
                                               LogSink log) {
  AsioTransportOptions options;
  options.self = member_list.self;
  options.cluster_id = member_list.cluster;
  // The endpoints are for transports of programs (ClusterConfig::transport), which need not know URLs.
  options.listen_urls = config.listen_peer_urls;
  options.listen = endpoints_of(options.listen_urls);
  for (const MemberInfo& member : member_list.members) {
    if (member.id == member_list.self) continue;
    ASSIGN_OR_RETURN(options.peer_urls[member.id], urls_to_dial(config, config.urls_of(member)));
    options.peers.push_back({member.id, endpoints_of(options.peer_urls[member.id])});
  }
  options.limits = config.limits;
  options.limits.scale_to(config.election_timeout);
  options.tls = config.tls;
  options.verify_peer_hosts = config.verify_peer_hosts;
  options.advertised_urls = config.own_urls;
  options.random_seed = config.random();
  options.log = std::move(log);
  return options;
}

Result<std::unique_ptr<PeerTransport>> bind_peer_port(const ClusterConfig& config,
                                                      AsioTransportOptions options) {
  auto transport = config.transport(std::move(options));
  if (!transport && transport.error().code == ErrorCode::kUnavailable)
    transport.error().where = config.wording.listen_urls + ": " + transport.error().where;
  return transport;
}

Result<std::unique_ptr<PeerTransport>> check_peer_port(const ClusterConfig& config, const LogSink& log) {
  ASSIGN_OR_RETURN(auto options, transport_options(config, {.self = NodeId(1)}, log));
  return bind_peer_port(config, std::move(options));
}

Peers::Peers(const ClusterConfig& config, const MemberList& member_list, bool urls_changed,
             PeerTransport& transport, LogSink log)
    : config_(config),
      cluster_(member_list.cluster),
      self_(member_list.self),
      urls_changed_(urls_changed),
      transport_(transport),
      log_(std::move(log)) {
  for (const MemberInfo& member : member_list.members) {
    if (member.id != self_) connected_.insert(member.id);
  }
}

void Peers::log_names(const std::vector<MemberInfo>& members) {
  for (const MemberInfo& member : members) {
    if (member.id == self_ || member.name.empty()) continue;
    const LogFields fields{{"peer", describe(member.id)},
                           {"name", member.name, true},
                           {"peer_urls", comma_list(member.peer_urls)}};
    const std::string line = log_line("", fields);
    if (std::exchange(logged_names_[member.id], line) != line)
      log_event(log_, LogLevel::kInfo, "peer-identified", fields);
  }
}

void Peers::look_up(bool has_leader, const Found& found, Admission& admission,
                    const std::vector<MemberInfo>& known, Clock::time_point now) {
  if (has_leader) led_at_ = now;
  const bool is_lost = known.empty() || now - led_at_ >= kLookupInterval;
  if (!lookup_ && now >= next_lookup_ && (must_ask_.exchange(false) || is_lost)) {
    next_lookup_ = now + kLookupInterval;
    sought_.clear();
    std::vector<std::string> urls = without_outdated_http(config_, peer_urls_in_settings(config_));
    for (const MemberInfo& member : known) add_missing(urls_to_ask(config_, config_.urls_of(member)), urls);
    std::erase_if(urls, [this](const std::string& url) { return share_url({url}, texts(config_.own_urls)); });
    nonce_ = config_.random();
    static_cast<void>(lookup_.emplace(config_, encode_request(PeerRequest::kSignedMembers, nonce_))
                          .ask(urls));  // those before an error are enough
  }
  if (!lookup_ && now >= next_search_) seek_displaced(known, now);
  while (lookup_ && !lookup_->is_done()) {
    const auto response = lookup_->next(kLookupTime);
    if (!response) return;
    if (!response->bytes) continue;
    const SignedMemberList answer = verify_member_list(nonce_, *response->bytes);
    const auto list = decode_member_list(config_.codec, answer.list);
    if (!list || list->cluster != cluster_) continue;
    if (const auto displaced = sought_.find(response->peer); displaced != sought_.end()) {
      found(displaced->second, {response->peer});
      continue;
    }
    const std::vector<MemberInfo>& listed = list->members;
    const PeerProof sender{.key = answer.key, .has_certificate = verifies_certificate_at(response->peer)};
    if (!admission.learn(sender, response->peer, listed, answer.is_closed)) continue;
    for (const MemberInfo& member : listed) {
      if (member.id != self_) found(member.id, with_configured_urls(member, listed).peer_urls);
    }
  }
  lookup_.reset();
}

bool Peers::verifies_certificate_at(const std::string& url) const {
  const auto parsed = parse_url(url);
  return parsed && parsed->has_tls() && verifies_peers(config_.tls);
}

/// A copy of a member may have announced its own URLs and gone, while the original is still where the
/// settings say. That address is only dialled once this cluster has answered there. After an ordinary move it
/// is dead, and would delay every reconnect.
void Peers::seek_displaced(const std::vector<MemberInfo>& known, Clock::time_point now) {
  next_search_ = now + kLookupInterval;
  sought_.clear();
  std::vector<std::string> urls;
  for (const MemberInfo& member : known) {
    const auto configured = config_.initial_cluster.find(member.name);
    const bool is_missed =
        member.has_announced_urls && member.id != self_ && !transport_.connected(member.id);
    if (!is_missed || configured == config_.initial_cluster.end()) continue;
    for (const std::string& url : without_outdated_http(config_, configured->second)) {
      const auto lists_it = [&url](const MemberInfo& one) { return share_url({url}, one.peer_urls); };
      if (std::ranges::none_of(known, lists_it) && sought_.emplace(url, member.id).second)
        urls.push_back(url);
    }
  }
  if (!urls.empty() && !lookup_.emplace(config_, encode_request(PeerRequest::kMembers)).ask(urls))
    lookup_.reset();
}

void Peers::connect(const std::vector<MemberInfo>& members) {
  std::set<NodeId> current_peers;
  for (const MemberInfo& member : members) {
    if (member.id == self_) continue;
    current_peers.insert(member.id);
    const auto urls = urls_to_dial(
        config_, config_.urls_of(urls_changed_ ? with_configured_urls(member, members) : member));
    const auto known = urls ? transport_.set_peer_urls(member.id, *urls) : fail(urls.error());
    if (!known) {
      log_event(log_, LogLevel::kWarning, "peer-address-invalid",
                {{"peer", describe(member.id)}, {"error", known.error().text()}});
    }
  }
  for (NodeId former_peer : connected_) {
    if (!current_peers.contains(former_peer)) transport_.remove_peer(former_peer);
  }
  connected_ = std::move(current_peers);
}

/// Adds the peer URLs in initial_cluster to those in the table of members. If a whole cluster has moved,
/// all URLs in the table are outdated, but the option may have been updated together with this member's own
/// URLs. If this member has got the address of another one, they may all have been shuffled, so it tries
/// every address for every member. The handshake tells who is there.
MemberInfo Peers::with_configured_urls(MemberInfo member, const std::vector<MemberInfo>& table) const {
  const auto configured = config_.initial_cluster.find(member.name);
  if (configured != config_.initial_cluster.end())
    add_missing(without_outdated_http(config_, configured->second), member.peer_urls);
  if (!urls_changed_) return member;
  if (member.name.empty())
    add_missing(without_outdated_http(config_, peer_urls_in_settings(config_)), member.peer_urls);
  const std::vector<std::string> own = texts(config_.own_urls);
  const bool is_shuffled = std::ranges::any_of(
      table, [&](const MemberInfo& other) { return other.id != self_ && share_url(other.peer_urls, own); });
  if (!is_shuffled) return member;
  for (const MemberInfo& other : table) add_missing(other.peer_urls, member.peer_urls);
  return member;
}

}  // namespace raft
