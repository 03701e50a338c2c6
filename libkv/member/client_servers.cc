#include "libkv/member/client_servers.h"

#include <algorithm>
#include <utility>

#include "libkv/api/auth/http_access.h"
#include "libkv/api/call/methods.h"
#include "libkv/gateway/gateway.h"
#include "libkv/member/node_options.h"
#include "libkv/rpc/http/request_target.h"
#include "libkv/rpc/server/prepare.h"
#include "libkv/version/version.h"
#include "libraft/base/url_spelling.h"

namespace kv::member {
namespace {

/// The maximum size of a message of a client (ETCD_API.md#connections).
std::size_t message_bytes_max(const Config& config) {
  return config.max_request_bytes + (512U << 10U);
}

/// The number that the limit of open files allows, too.
std::size_t connections_possible(const Config& config) {
  return std::min(config.max_client_connections, static_cast<std::size_t>(descriptor_limits().clients));
}

/// By default, one address can use most connections, as all clients may be behind the same proxy, but leaves
/// some to the others.
std::size_t connections_per_address_max(const Config& config) {
  const auto limit = config.max_connections_per_address;
  return limit == 0 ? connections_possible(config) - connections_possible(config) / 8 : limit;
}

kv::rpc::ServerOptions rpc_options(const Config& config, kv::api::Pages pages) {
  const bool metrics = pages == kv::api::Pages::kMetrics;
  const DescriptorLimits descriptors = descriptor_limits();
  kv::rpc::ServerOptions options;
  options.connections_max = config.max_client_connections;
  options.connections_per_address_max = connections_per_address_max(config);
  options.descriptors_max = metrics ? descriptors.monitoring : descriptors.clients;
  options.io_threads = metrics ? 1 : config.io_threads;
  options.receive_message_bytes_max = message_bytes_max(config);
  options.http_body_bytes_max =
      2 * options.receive_message_bytes_max;  // JSON is larger because of base64 and field names
  options.has_streamed_body = kv::gateway::has_streamed_body;
  options.never_blocks = kv::api::never_blocks;
  options.concurrent_streams_max = config.max_concurrent_streams;
  options.keepalive_min_time = config.grpc_keepalive_min_time;
  options.keepalive_interval = config.keepalive_interval;
  options.keepalive_timeout = config.grpc_keepalive_timeout;
  return options;
}

kv::api::ApiOptions api_options(const Config& config) {
  return {.txn_ops_max = config.max_txn_ops,
          .quota_bytes = config.quota_bytes,
          .learners_max = config.max_learners,
          .connections_max = connections_possible(config),
          .version = build_version(),
          .election_timeout = config.election_timeout,
          .watch_fragment_bytes = message_bytes_max(config),
          .certificate_names = config.certificate_names,
          .open_member_list = config.member_list_without_login};
}

/// Returns whether two URLs differ at most in their scheme.
bool same_address(const Url& a, const Url& b) {
  return raft::canonical_url(a).host == raft::canonical_url(b).host && a.port == b.port &&
         a.unix_path == b.unix_path;
}

api::ProbeChecks probe_checks(const Config& config) {
  return config.follows_etcd ? api::ProbeChecks::kForKubeadm : api::ProbeChecks::kAll;
}

}  // namespace

ClientServers::ClientServers(const Config& config, kv::api::Metrics& metrics, raft::LogSink log)
    : config_(config),
      audit_(config.audit_log ? std::make_unique<kv::api::AuditLog>(*config.audit_log, log) : nullptr),
      requests_(config.warning_unary_request_duration, log),
      metrics_(metrics),
      log_(std::move(log)) {}

raft::Result<void> ClientServers::serve_probes() {
  using enum kv::api::Pages;
  RETURN_IF_ERROR(start(monitoring_, "listen-metrics-urls", config_.listen_metrics_urls, kMetrics));
  return start(http_, "listen-client-http-urls", config_.listen_client_http_urls, kClient);
}

raft::Result<void> ClientServers::start(HttpServer& http, const char* option, const std::vector<Url>& urls,
                                        kv::api::Pages pages) {
  if (urls.empty()) return {};
  http.server = kv::rpc::Server::create(rpc_options(config_, pages), metrics_.observer(), log_);
  http.server->set_http([&http, starting = kv::rpc::with_clean_paths(kv::api::pages_while_starting())](
                            kv::rpc::HttpRequest request, std::function<void(kv::rpc::HttpResponse)> answer) {
    (http.has_pages ? http.pages : starting)(std::move(request), std::move(answer));
  });
  RETURN_IF_ERROR(bind(*http.server, option, urls));
  http.server->start();
  return {};
}

raft::Result<void> ClientServers::check_ports() const {
  const auto trial =
      kv::rpc::Server::create(rpc_options(config_, kv::api::Pages::kClient), metrics_.observer(), log_);
  return bind(*trial, "listen-client-urls", config_.listen_client_urls);
}

raft::Result<void> ClientServers::listen(kv::KvServer& server,
                                         std::function<std::vector<kv::api::PeerMetrics>()> peers) {
  using enum kv::api::Pages;
  const kv::api::Context& context = context_.emplace(kv::api::Context{.server = server,
                                                                      .options = api_options(config_),
                                                                      .metrics = &metrics_,
                                                                      .audit = audit_.get(),
                                                                      .requests = &requests_});
  clients_ = kv::rpc::Server::create(rpc_options(config_, kClient), metrics_.observer(), log_);
  kv::api::register_services(*clients_, context);
  const api::ProbeChecks checks = probe_checks(config_);
  auto pages = kv::api::http_pages(context, metrics_, peers, kClient, checks);
  if (config_.enable_grpc_gateway)
    pages = kv::gateway::with_gateway(*clients_, {message_bytes_max(config_)}, std::move(pages));
  kv::api::HttpAccess access{.origins = config_.cors_origins, .hosts = config_.host_whitelist};
  for (const Url& url : config_.advertise_client_urls) access.own_hosts.push_back(url.host);
  http_.pages = kv::api::with_http_access(std::move(access), kv::rpc::with_clean_paths(std::move(pages)));
  if (!http_.server) clients_->set_http(std::exchange(http_.pages, nullptr));
  RETURN_IF_ERROR(bind(*clients_, "listen-client-urls", config_.listen_client_urls));
  if (monitoring_.server) {
    monitoring_.pages =
        kv::rpc::with_clean_paths(kv::api::http_pages(context, metrics_, std::move(peers), kMetrics, checks));
  }
  monitoring_.has_pages = true;
  return {};
}

void ClientServers::serve_clients() {
  clients_->start();
  http_.has_pages = true;
}

raft::Result<void> ClientServers::bind(kv::rpc::Server& rpc_server, const char* option,
                                       const std::vector<Url>& urls) const {
  RETURN_IF_ERROR(kv::rpc::prepare(rpc_server));
  for (auto url = urls.begin(); url != urls.end(); ++url) {
    const auto has_same_address = [&](const Url& other) { return same_address(other, *url); };
    if (std::any_of(urls.begin(), url, has_same_address)) continue;
    const bool with_and_without_tls = std::ranges::any_of(
        urls, [&](const Url& other) { return has_same_address(other) && other.has_tls() != url->has_tls(); });
    auto bound = bind(rpc_server, *url, with_and_without_tls);
    if (!bound) return raft::fail(with_option_name(option, std::move(bound.error())));
  }
  return {};
}

/// `with_and_without_tls`: there are an http and an https URL for this address.
raft::Result<void> ClientServers::bind(kv::rpc::Server& rpc_server, const Url& url,
                                       bool with_and_without_tls) const {
  std::optional<kv::rpc::TlsOptions> tls;
  if (url.has_tls() || with_and_without_tls) {
    tls = config_.client_tls;
    tls->is_optional = with_and_without_tls;
  }
  if (!url.unix_path.empty()) return rpc_server.listen_unix(url.unix_path, std::move(tls));
  RETURN_IF_ERROR(rpc_server.listen(url.host, url.port, std::move(tls)));
  return {};
}

void ClientServers::drain(std::chrono::milliseconds limit) {
  for (kv::rpc::Server* rpc_server : {clients_.get(), http_.server.get(), monitoring_.server.get()}) {
    if (rpc_server != nullptr) rpc_server->drain(limit);
  }
}

}  // namespace kv::member
