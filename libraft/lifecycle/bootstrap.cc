#include "libraft/lifecycle/bootstrap.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "libraft/base/check.h"
#include "libraft/base/checksum.h"
#include "libraft/base/url_spelling.h"
#include "libraft/cluster/peer_requests.h"
#include "libraft/cluster/peers.h"
#include "libraft/core/describe.h"
#include "libraft/core/membership.h"
#include "libraft/lifecycle/key_file.h"
#include "libraft/membership/identity.h"
#include "libraft/membership/reconfiguration.h"

namespace raft {
namespace {

using std::chrono::milliseconds;

/// The interval between requests to a member: at first, when several members are being started, and later.
constexpr milliseconds kIntervalAtFirst{100};
constexpr milliseconds kInterval{1000};
constexpr std::chrono::seconds kAtFirst{10};
/// A member that has changed is asked at once, but not more often than this.
constexpr milliseconds kIntervalMin{10};
/// Maximum number of entries in ImportedLog::newer. A member gets another one whenever it converts its data
/// again.
constexpr std::size_t kNewerMax = 1024;

/// The cluster_id_of() of those for which a member is ready; 0 if it is not ready.
std::uint64_t ready_for(const Bootstrappers& bootstrappers) {
  return bootstrappers.empty() ? 0 : cluster_id_of(bootstrappers);
}

/// Whether the response comes from a cluster that the settings of this initial member do not mean.
///
/// The IDs of the initial members follow from their URLs and the token, so finding one of them in the cluster
/// shows that the token is the same. That fails once they have all changed their addresses, as a single
/// server does before it grows. So it is also enough that the responding member has this `token` in its
/// settings. Either way, this member only enters the cluster if that has a member with its peer URLs, and
/// with a new ID.
bool is_of_other_cluster(const ClusterConfig& config, const std::string& token,
                         const BootstrapResponse& response) {
  const Bootstrappers& bootstrappers = response.report.bootstrappers;
  // The members of a restored cluster have other IDs, and no bootstrappers.
  if (config.joins || bootstrappers.empty() || config.expected_ids.empty()) return false;
  if (!response.token.empty() && response.token == token) return false;
  const auto list = decode_member_list(config.codec, response.member_list);
  return list && std::ranges::none_of(config.expected_ids, [&](NodeId id) {
           return find_member(list->members, id) != nullptr ||
                  std::ranges::count(bootstrappers, id, &Bootstrapper::member) != 0;
         });
}

}  // namespace

bool are_on_loopback(const std::vector<Url>& urls) {
  return std::ranges::all_of(urls, is_local_url);
}

void Callers::add(std::uint64_t cluster, const std::vector<Url>& urls) {
  const std::lock_guard lock(mutex_);
  for (const Url& url : urls) {
    if (urls_.size() < kUrlsMax) urls_.emplace(cluster, url.text());
  }
}

std::vector<std::string> Callers::of(std::uint64_t cluster) const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> urls;
  for (const auto& [caller, url] : urls_) {
    if (caller == cluster) urls.push_back(url);
  }
  return urls;
}

std::string describe_former_cluster(const ClusterConfig& config, std::uint64_t cluster) {
  return "members of cluster " + describe(NodeId(cluster)) +
         " expect one of theirs at this address, so it has probably lost its data; to join them again, start "
         "it with an empty data directory and all members in " +
         config.wording.initial_cluster + "; to have a new cluster, stop them";
}

Bootstrap::Bootstrap(const ClusterConfig& config, LogSink log, WaitingSink waiting,
                     std::optional<ImportedLog> imported)
    : config_(config),
      log_(std::move(log)),
      waiting_(std::move(waiting)),
      initial_(initial_member_list(config)),
      imported_(std::move(imported)),
      token_(config.token + (imported_ ? " " + describe(NodeId(imported_->cluster)) : "")) {}

Result<void> Bootstrap::open() {
  if (transport_) return {};
  const std::size_t expected = config_.joins ? 0 : config_.bootstrap_expect;
  if (expected > initial_.members.size() || (expected > 0 && expected <= initial_.members.size() / 2)) {
    return fail(ErrorCode::kInvalidArgument, config_.wording.bootstrap_expect,
                "must be 0, or a majority of " + config_.wording.initial_cluster);
  }
  ASSIGN_OR_RETURN(auto options, transport_options(config_, {.self = initial_.self}, log_));
  options.member_list = [this](std::string_view request) { return respond(request); };
  options.on_other_cluster = [this](std::uint64_t cluster, NodeId) { former_cluster_ = cluster; };
  options.on_other_urls = std::bind_front(&Callers::add, &callers_);
  // This port only says what this member waits for. Its own requests go to the hosts in the settings,
  // whose certificates are verified.
  options.verify_peer_hosts = false;
  ASSIGN_OR_RETURN(auto transport, bind_peer_port(config_, std::move(options)));
  RETURN_IF_ERROR(config_.directory->prepare());
  RETURN_IF_ERROR(poll_.open());
  ASSIGN_OR_RETURN(const auto secret, read_key_file(*config_.directory));
  if (auto key = MemberKey::from_secret(secret.value_or(""))) key_ = std::move(*key);

  const std::uint64_t options_hash = checksum(token_ + " " + config_.initial_cluster_text);
  // If the file is all that is left of a member, its nonce would let that member vote again.
  ASSIGN_OR_RETURN(auto stored, read_bootstrap_file(*config_.directory));
  if (stored && config_.directory->is_first_start() && stored->options == options_hash &&
      stored->state.self.member == initial_.self) {
    file_ = std::move(*stored);
  } else {
    file_ = {.options = options_hash,
             .members = initial_.members,
             .state = {.self = {.member = initial_.self, .nonce = config_.random()}, .bootstrappers = {}},
             .imported = imported_};
  }
  std::vector<NodeId> members(initial_.members.size());
  std::ranges::transform(initial_.members, members.begin(), &MemberInfo::id);
  if (!may_bootstrap()) members.emplace_back();  // never responds, so nothing is bootstrapped
  protocol_.emplace(members, file_.state);
  file_.state = protocol_->state();
  RETURN_IF_ERROR(write_bootstrap_file(*config_.directory, file_));
  RETURN_IF_ERROR(config_.directory->begin_first_start());
  for (const auto& [name, urls] : config_.initial_cluster) {
    if (name != config_.name) add_peer(name, urls, config_.initial_ids.at(name));
  }
  for (const std::string& url : config_.join_peers) add_peer(config_.wording.join_peers, {url}, std::nullopt);
  publish_state();
  transport_ = std::move(transport);
  listens_since_ = config_.now();
  return transport_->start([](NodeId, const std::vector<Message>&) {});
}

void Bootstrap::add_peer(const std::string& name, const std::vector<std::string>& urls,
                         std::optional<NodeId> member) {
  const std::string key = comma_list(sorted(urls));
  auto parsed = parse_urls(key);
  const bool is_known =
      std::ranges::any_of(peers_, [&](const Peer& other) { return same_urls(other.urls, urls); });
  if (is_known || !parsed || peers_.size() >= kMembersMax) return;
  peers_.push_back({.key = key, .name = name, .urls = sorted(urls), .member = member});
  poll_.add(key, std::move(*parsed));
}

/// A member that lists no others may still have had peers. They need time to connect, and to tell it so.
void Bootstrap::await_former_peers() const {
  // Members on other machines cannot have had a peer with one of these addresses.
  const auto is_local = [](const Url& url) {
    const std::string host = canonical_url(url).host;
    return host == "localhost" || host == "127.0.0.1" || host == "::1";
  };
  if (!std::ranges::all_of(config_.own_urls, is_local)) {
    config_.sleep(scaled(config_, 2 * TransportLimits().reconnect_delay_max));
  } else if (config_.awaits_local_peers) {
    config_.sleep(2 * config_.limits.reconnect_delay_max);
  }
}

/// Peers call a closed port on their own machine every reconnect_delay_min. Creating the log and the state
/// usually takes longer than that, so an ordinary single server does not wait here.
std::uint64_t Bootstrap::await_former_cluster() const {
  if (!is_alone()) return 0;
  const auto left = listens_since_ + (2 * TransportLimits().reconnect_delay_min) - config_.now();
  if (left > Clock::duration()) config_.sleep(std::chrono::ceil<milliseconds>(left));
  return former_cluster_;
}

/// Returns whether this member has found its place.
Result<bool> Bootstrap::advance() {
  if (is_alone() && former_cluster_ != 0)
    return fail(ErrorCode::kMismatch, config_.data_dir, describe_former_cluster(config_, former_cluster_));
  // During an import, clients wait, so those that do not respond at once are added later.
  if (may_bootstrap() && config_.bootstrap_expect > 0 &&
      (imported_ || config_.now() - started_ >= scaled(config_, config_.wait_for_all)))
    protocol_->accept(config_.bootstrap_expect);
  RETURN_IF_ERROR(store());
  ask_changed_peers();
  return protocol_->cluster() || joined_ || was_added_;
}

Result<std::optional<MemberList>> Bootstrap::run(const std::stop_token& stop) {
  RETURN_IF_ERROR(open());
  if (is_alone()) await_former_peers();
  const PeerPoll::Wait steps{.is_over = [this] { return advance(); },
                             .on_response =
                                 [this](const PeerPoll::Response& response) {
                                   on_response(peer_with_key(response.peer), response.bytes);
                                 },
                             .reason = [this] { return waits_for(); },
                             .interval = kInterval,
                             .quiet_time = kInterval};
  RETURN_IF_ERROR(poll_.wait(steps, waiting_, log_, stop));
  if (was_added_) return std::nullopt;
  // The other members must not be told of a cluster that this one could forget.
  RAFT_CHECK(file_.state == protocol_->state());
  MemberList member_list = joined_.value_or(initial_);
  if (!joined_) member_list.cluster = *protocol_->cluster();
  RETURN_IF_ERROR(config_.directory->claim({member_list.cluster, member_list.self.value()}));
  if (joined_) {
    file_.state.bootstrappers = bootstrappers_;  // so that this member can tell others
    RETURN_IF_ERROR(write_bootstrap_file(*config_.directory, file_));
  }
  publish(
      {.report = {.cluster = member_list.cluster, .sender = {}, .bootstrappers = file_.state.bootstrappers},
       .member_list = encode_member_list(config_.codec, member_list.cluster, member_list.members)});
  const bool is_new = member_list.is_initial_member;
  log_event(log_, LogLevel::kInfo, is_new ? "cluster-founded" : "member-replaced",
            {{"cluster", describe(NodeId(member_list.cluster))},
             {"member", describe(member_list.self)},
             is_new ? LogField{"members", std::to_string(file_.state.bootstrappers.size())}
                    : LogField{"msg", "joins with a new ID, because its data was missing or damaged"}});
  return member_list;
}

/// If the state has changed, makes it durable, and then tells the other members.
Result<void> Bootstrap::store() {
  if (file_.state == protocol_->state()) return {};
  file_.state = protocol_->state();
  RETURN_IF_ERROR(write_bootstrap_file(*config_.directory, file_));
  publish_state();
  for (const Peer& peer : peers_) poll_.ask_again(peer.key, config_.now());
  return {};
}

void Bootstrap::publish_state() {
  publish({.report = {.sender = file_.state.self, .bootstrappers = file_.state.bootstrappers},
           .token = token_,
           .initial_cluster = config_.initial_cluster_text,
           .imported_log = imported_ ? std::optional(imported_->last) : std::nullopt});
}

void Bootstrap::publish(const BootstrapResponse& response) {
  const std::lock_guard lock(mutex_);
  response_ = response;
}

/// Called on the thread of the transport.
std::string Bootstrap::respond(std::string_view bytes) {
  const auto request = decode_bootstrap_request(bytes);
  const std::lock_guard lock(mutex_);
  if (decode_request(bytes).kind == PeerRequest::kJoin && response_.report.cluster)
    return encode_join_response(config_.codec, {.cluster = *response_.report.cluster, .is_current = false});
  if (!request) return response_.member_list;
  if (find_member(initial_.members, request->sender.member) != nullptr) {
    requests_[request->sender.member] = *request;
    poll_.wake();
  }
  return encode_bootstrap_response(response_);
}

/// A request shows whether its sender has changed since its last response. It is then asked again at once.
void Bootstrap::ask_changed_peers() {
  std::map<NodeId, BootstrapRequest> requests;
  {
    const std::lock_guard lock(mutex_);
    requests.swap(requests_);
  }
  for (const Peer& peer : peers_) {
    const auto request = peer.member ? requests.find(*peer.member) : requests.end();
    const bool has_changed =
        request != requests.end() && (request->second.sender != peer.report.sender ||
                                      request->second.ready != ready_for(peer.report.bootstrappers));
    if (has_changed) poll_.ask_again(peer.key, peer.asked_at + kIntervalMin);
  }
}

Bootstrap::Peer& Bootstrap::peer_with_key(const std::string& key) {
  return *std::ranges::find(peers_, key, &Peer::key);
}

std::string Bootstrap::request_for(const std::string& key) {
  peer_with_key(key).asked_at = config_.now();
  // A member that has yet to respond may know that this one has bootstrapped the cluster too.
  const bool is_lost = cluster_ && std::ranges::all_of(peers_, &Peer::was_asked);
  const BootstrapRequest request{.sender = file_.state.self,
                                 .ready = ready_for(file_.state.bootstrappers),
                                 .replaces = is_lost ? replaces_ : std::nullopt};
  const bool is_signed = request.replaces && has_key_of_lost_;
  return encode_bootstrap_request(is_signed ? sign_replacement(request, *cluster_, *key_) : request);
}

void Bootstrap::on_response(Peer& peer, const Result<std::string>& bytes) {
  peer.was_asked = true;
  const auto now = config_.now();
  poll_.ask_again(peer.key, now + (now - started_ < kAtFirst ? kIntervalAtFirst : kInterval));
  const auto response = bytes ? decode_bootstrap_response(*bytes) : fail(bytes.error());
  const auto ignore = [&](std::string problem) {
    peer.problem = std::move(problem);
    if (peer.member) protocol_->on_silence(*peer.member);
    if (bytes) poll_.try_next_url(peer.key);
  };
  if (!response) return ignore(response.error().what);
  const BootstrapReport& report = response->report;
  if (!report.cluster) {
    if (const std::string difference = find_difference(*response); !difference.empty())
      return ignore(difference);
    if (report.sender.member != peer.member) return ignore("another member responds at this address");
    if (file_.imported) compare_imported_logs(*response);
  }
  peer.problem = report.bootstrappers.empty() ? "it waits as well" : "";
  peer.report = report;
  peer.replacement = response->replacement;
  if (peer.member) protocol_->on_report(*peer.member, report);
  if (!config_.joins && !protocol_->excluded()) {
    cluster_.reset();
  } else if (report.cluster && is_of_other_cluster(config_, token_, *response)) {
    peer.problem = "it belongs to cluster " + describe(NodeId(*report.cluster)) + ", which has another " +
                   config_.wording.token + " or " + config_.wording.initial_cluster;
    poll_.try_next_url(peer.key);
  } else if (report.cluster) {
    peer.problem = on_cluster(report, response->member_list);
    if (!peer.problem.empty()) poll_.try_next_url(peer.key);
  }
}

/// Notes a member whose imported log is more up to date (section 5.4.1 of the Raft paper); of equal logs,
/// that of the higher ID counts. store() writes this together with the first list of bootstrappers that has
/// that member.
void Bootstrap::compare_imported_logs(const BootstrapResponse& response) {
  const EntryId other = response.imported_log.value_or(EntryId());
  const Bootstrapper& sender = response.report.sender;
  Bootstrappers& newer = file_.imported->newer;
  if (std::tie(other.term, other.index, sender.member) <=
      std::tie(imported_->last.term, imported_->last.index, initial_.self))
    return;
  if (std::ranges::count(newer, sender) == 0) newer.push_back(sender);
  if (newer.size() > kNewerMax) newer.erase(newer.begin());
}

/// Returns how the options of another member differ from those of this one; empty if they do not.
std::string Bootstrap::find_difference(const BootstrapResponse& response) const {
  if (imported_ && response.token != token_)
    return "it has no data of this cluster of " + config_.wording.import_source;
  if (response.token != token_)
    return "its " + config_.wording.token + " is " + response.token + ", but here it is " + token_;
  const std::string& own_cluster = config_.initial_cluster_text;
  if (response.initial_cluster == own_cluster) return "";
  const auto own = split_list(own_cluster);
  const auto others = split_list(response.initial_cluster);
  const auto missing_in = [](const auto& list, const auto& other) {
    std::vector<std::string> items;
    for (const std::string_view item : other) {
      if (std::ranges::find(list, item) == list.end()) items.emplace_back(item);
    }
    return items.empty() ? "nothing else" : comma_list(items);
  };
  return "its " + config_.wording.initial_cluster + " has " + missing_in(own, others) + ", but here it has " +
         missing_in(others, own);
}

/// A cluster exists without this member. Returns why this member cannot belong to it, or an empty string.
std::string Bootstrap::on_cluster(const BootstrapReport& report, const std::string& bytes) {
  const std::uint64_t cluster = *report.cluster;
  const auto member_list = decode_member_list(config_.codec, bytes);
  if (!member_list) return member_list.error().text();
  if (config_.join_token && config_.join_token->cluster != cluster) return "it belongs to another cluster";
  cluster_ = cluster;
  bootstrappers_ = report.bootstrappers;
  replaces_.reset();
  const std::vector<MemberInfo>& members = member_list->members;
  for (const MemberInfo& member : members) {
    if (config_.is_own(member) &&
        member.id.value() == successor_id(member.peer_urls, file_.state.self.nonce)) {
      joined_ = MemberList{.cluster = cluster, .self = member.id, .members = members};
      break;
    }
    if (!config_.is_own(member))
      add_peer(member.name, config_.urls_of(member), std::nullopt);  // it may be the leader
  }
  const MemberInfo* const own = find_lost_member(members, config_.is_own);
  if (own == nullptr || joined_) return "";
  // A member that was added, or is a learner because it is late, keeps its ID if it has never run.
  // join_cluster() finds that out.
  const bool was_added = own->learner || own->id != initial_.self;
  if (!config_.joins && !imported_ && was_added && !is_named(*own)) {
    was_added_ = true;
  } else {
    replaces_ = own->id;
    has_key_of_lost_ = key_ && key_->public_key() == own->key;
  }
  return "";
}

std::string Bootstrap::waits_for() const {
  const Wording& words = config_.wording;
  if (cluster_) {
    const std::string text =
        (imported_ ? "the data of " + words.import_source + " is converted" : "the data directory is empty") +
        std::string(", but cluster ") + describe(NodeId(*cluster_)) + " exists";
    if (!replaces_) {
      return text + " and has no member with " + words.own_place + "; add it: " + words.to_add +
             (words.cluster_option.empty() ? "" : words.cluster_option + describe(NodeId(*cluster_)));
    }
    const auto said =
        std::ranges::find_if(peers_, [](const Peer& peer) { return !peer.replacement.empty(); });
    return text + "; waiting to replace member " + describe(*replaces_) + " there" +
           (said == peers_.end() ? "" : ": " + said->replacement) +
           (imported_ ? "; " + words.after_earlier_import : "");
  }
  if (config_.joins) return "the data directory is empty; waiting for the other members to respond";
  if (!may_bootstrap()) return config_.objection_to_bootstrap;
  std::string list;
  const std::vector<NodeId> awaited = protocol_->awaited();
  for (const Peer& peer : peers_) {
    if (!peer.member || std::ranges::find(awaited, *peer.member) == awaited.end()) continue;
    list += (list.empty() ? "" : ", ") + (imported_ ? "the member" : peer.name) + " at " +
            comma_list(peer.urls) + (peer.problem.empty() ? "" : " (" + peer.problem + ")");
  }
  if (imported_)
    return "waiting until a majority has moved from " + words.import_source + "; " + words.to_import +
           " for " + list;
  const std::size_t majority = (config_.initial_cluster.size() / 2) + 1;
  const bool has_majority = awaited.size() + majority <= config_.initial_cluster.size();
  return "waiting for " + list + " to bootstrap the cluster" +
         (has_majority && config_.bootstrap_expect == 0
              ? "; if the cluster has never run, a majority can start it with " + words.bootstrap_expect +
                    "=" + std::to_string(majority)
              : "");
}

}  // namespace raft
