#include "libkv/member/access.h"

#include <algorithm>
#include <map>
#include <utility>

#include "libkv/member/cluster_config.h"
#include "libraft/base/escape.h"
#include "libraft/base/url_spelling.h"
#include "libraft/cluster/peer_poll.h"
#include "libraft/cluster/peer_requests.h"
#include "libraft/core/describe.h"

namespace kv::member {
namespace {

using UrlsByName = std::map<std::string, std::vector<std::string>>;

constexpr const char* kToTrustNetwork =
    "If you trust everyone who can reach that port, start kvd with --trusted-network instead, or with "
    "KVD_TRUSTED_NETWORK=true, which kvd move --pid needs too. For kvd.service:\n  echo "
    "KVD_TRUSTED_NETWORK=true >>/etc/default/kvd";

bool is_plain_and_remote(const Url& url) {
  return !url.has_tls() && !is_local_url(url);
}

std::unexpected<raft::Error> refuse_peer_port(const std::string& where, const std::string& port,
                                              const std::string& lacking, const UrlsByName& members) {
  std::vector<std::string> items;
  for (const auto& [name, urls] : members) {
    for (const std::string& url : urls) items.push_back(name + "=https" + url.substr(url.find(':')));
  }
  return raft::fail(raft::ErrorCode::kInvalidArgument, where,
                    "anyone who can reach " + port + " could read and change all keys without " + lacking +
                        "; peers need https and --peer-trusted-ca-file. To create the certificates:\n"
                        "  kvctl cert create --initial-cluster " +
                        raft::shell_word(raft::comma_list(items)) +
                        "\nFor a running cluster, see \"Change the peer URLs to https\" in tls.md.\n" +
                        kToTrustNetwork);
}

/// A login also protects an http URL beside the https ones, as during the recovery of root's password.
raft::Result<void> check_client_urls(const Config& config, bool has_login) {
  const raft::TlsOptions& tls = config.client_tls;
  std::vector<Url> urls = config.listen_client_urls;
  urls.insert(urls.end(), config.listen_client_http_urls.begin(), config.listen_client_http_urls.end());
  const bool uses_tls = std::ranges::any_of(urls, &Url::has_tls) ||
                        std::ranges::any_of(config.listen_metrics_urls, &Url::has_tls);
  for (const Url& url : urls) {
    const bool lacks_certificate =
        tls.client_cert_auth && (!uses_tls || (is_plain_and_remote(url) && !has_login));
    const bool lacks_encryption = !tls.cert_file.empty() && !uses_tls && !is_local_url(url);
    if (!lacks_certificate && !lacks_encryption) continue;
    return raft::fail(
        raft::ErrorCode::kInvalidArgument, url.text(),
        std::string(lacks_certificate ? "clients would need no certificate here, despite --trusted-ca-file"
                                      : "clients would be served in plain text here, despite --cert-file") +
            "; write https in the URLs for clients.\n" + kToTrustNetwork);
  }
  return {};
}

struct PeerAccess {
  bool has_login = false;
  bool is_open = false;
};

/// Returns the answers of members of `cluster` by the URL that was asked.
std::map<std::string, PeerAccess> ask_for_access(const raft::ClusterConfig& config, std::uint64_t cluster,
                                                 const std::vector<std::string>& peer_urls) {
  std::map<std::string, PeerAccess> answers;
  const auto add = [&](const raft::PeerPoll::Response& response) {
    const auto body =
        response.bytes ? response_body(raft::PeerRequest::kAccess, *response.bytes) : std::nullopt;
    if (!body || body->size() < 2) return false;
    const auto list = raft::decode_member_list(member_codec(), body->substr(2));
    if (list && list->cluster == cluster)
      answers[response.peer] = {.has_login = (*body)[0] != 0, .is_open = (*body)[1] != 0};
    return false;
  };
  ask_peers(config, peer_urls, encode_request(raft::PeerRequest::kAccess), add,
            raft::scaled(config, std::chrono::seconds(2)));
  return answers;
}

}  // namespace

bool is_local_url(const Url& url) {
  const std::string host = raft::canonical_url(url).host;
  return !url.unix_path.empty() || host == "localhost" || host == "::1" ||
         (url.is_address() && host.starts_with("127."));
}

std::optional<Url> open_peer_url(const Config& config) {
  const auto open = std::ranges::find_if(config.listen_peer_urls, [&](const Url& url) {
    return !is_local_url(url) && !(url.has_tls() && config.peer_tls.client_cert_auth);
  });
  if (config.trusted_network || open == config.listen_peer_urls.end()) return std::nullopt;
  return *open;
}

raft::Result<void> check_ports_protect(const Config& config, bool has_login, bool is_new) {
  if (config.trusted_network) return {};
  RETURN_IF_ERROR(check_client_urls(config, has_login));
  // A cluster that changes to https has the CA of its peers before it has the URLs. A new one has no reason.
  const bool needs_certificate =
      config.client_tls.client_cert_auth || (is_new && config.peer_tls.client_cert_auth);
  const auto open = open_peer_url(config);
  if (!open || !(has_login || needs_certificate)) return {};
  return refuse_peer_port("--listen-peer-urls", open->text(), needs_certificate ? "a certificate" : "a login",
                          config.initial_cluster);
}

std::string encode_access(const Config& config, bool has_login) {
  return response_tag(raft::PeerRequest::kAccess) + static_cast<char>(has_login) +
         static_cast<char>(open_peer_url(config).has_value());
}

raft::Result<void> check_ports_for_joining(const Config& config, const raft::ClusterConfig& peers,
                                           std::uint64_t cluster) {
  if (!open_peer_url(config)) return {};
  for (const auto& [url, access] : ask_for_access(peers, cluster, raft::peer_urls_in_settings(peers))) {
    if (access.has_login) return check_ports_protect(config, true);
  }
  return {};
}

raft::Result<void> check_ports_of_cluster(const Config& config, const raft::ClusterConfig& peers,
                                          const Origin& self, const std::vector<MemberInfo>& members,
                                          const std::function<bool(raft::NodeId)>& is_connected) {
  const auto name_of = [](const MemberInfo& one) {
    return one.name.empty() ? raft::describe(one.id) : one.name;
  };
  UrlsByName all;
  std::vector<std::string> to_ask;
  for (const MemberInfo& member : members) {
    all[name_of(member)] = member.peer_urls;
    if (member.id != self.member && is_connected(member.id))
      to_ask.insert(to_ask.end(), member.peer_urls.begin(), member.peer_urls.end());
  }
  const auto answers = ask_for_access(peers, self.cluster_id, to_ask);
  const auto is_open = [&](const MemberInfo& member) {
    if (member.id == self.member) return open_peer_url(config).has_value();
    for (const std::string& url : member.peer_urls) {
      if (const auto answer = answers.find(url); answer != answers.end()) return answer->second.is_open;
    }
    const auto urls = raft::parse_urls(raft::comma_list(member.peer_urls)).value_or(std::vector<Url>());
    return !config.trusted_network && std::ranges::any_of(urls, is_plain_and_remote);
  };
  std::vector<std::string> open;
  for (const MemberInfo& member : members) {
    if (is_open(member)) open.push_back(name_of(member));
  }
  if (open.empty()) return {};
  return refuse_peer_port("authentication was not enabled", "the peer port of " + raft::comma_list(open),
                          "a login", all);
}

void PortChecks::add(api::PortsChecked done) {
  std::unique_lock lock(mutex_);
  waiting_.push_back(std::move(done));
  const bool is_closed = is_closed_;
  lock.unlock();
  if (is_closed) close();
}

void PortChecks::answer(const std::function<raft::Result<void>()>& check) {
  std::unique_lock lock(mutex_);
  const auto waiting = std::exchange(waiting_, {});
  lock.unlock();
  if (waiting.empty()) return;
  const raft::Result<void> checked = check();
  for (const api::PortsChecked& done : waiting) done(checked);
}

void PortChecks::close() {
  std::unique_lock lock(mutex_);
  is_closed_ = true;
  lock.unlock();
  answer(
      []() -> raft::Result<void> { return raft::fail(raft::ErrorCode::kCancelled, "the member", "stops"); });
}

}  // namespace kv::member
