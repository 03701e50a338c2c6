#include "libkv/member/client_servers.h"

#include <algorithm>
#include <utility>

#include "libkv/api/http_access.h"
#include "libkv/gateway/gateway.h"
#include "libkv/member/node_options.h"
#include "libkv/member/open_files.h"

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
          .version = KVD_VERSION,
          .election_timeout = config.election_timeout,
          .watch_fragment_bytes = message_bytes_max(config),
          .certificate_names = config.certificate_names,
          .open_member_list = config.member_list_without_login};
}

/// Returns whether two URLs differ at most in their scheme.
bool same_address(const Url& a, const Url& b) {
  return a.host == b.host && a.port == b.port && a.unix_path == b.unix_path;
}

}  // namespace

ClientServers::ClientServers(const Config& config, kv::KvServer& server, kv::api::Metrics& metrics,
                             std::function<std::vector<kv::api::PeerMetrics>()> peers, raft::LogSink log)
    : config_(config),
      audit_(config.audit_log ? std::make_unique<kv::api::AuditLog>(*config.audit_log, log) : nullptr),
      context_{.server = server, .options = api_options(config), .metrics = &metrics, .audit = audit_.get()},
      metrics_(metrics),
      peers_(std::move(peers)),
      log_(std::move(log)) {}

raft::Result<void> ClientServers::listen() {
  RETURN_IF_ERROR(add_server(config_.listen_client_urls, kv::api::Pages::kClient));
  if (config_.listen_metrics_urls.empty()) return {};
  RETURN_IF_ERROR(add_server(config_.listen_metrics_urls, kv::api::Pages::kMetrics));
  servers_.back()->start();
  return {};
}

raft::Result<void> ClientServers::add_server(const std::vector<Url>& urls, kv::api::Pages pages) {
  const kv::rpc::ServerOptions options = rpc_options(config_, pages);
  auto rpc_server = kv::rpc::Server::create(options, metrics_.observer(), log_);
  if (pages == kv::api::Pages::kClient) {
    kv::api::register_services(*rpc_server, context_);
  }
  auto http = kv::api::http_pages(context_, metrics_, peers_, pages);
  if (pages == kv::api::Pages::kClient && config_.enable_grpc_gateway) {
    http = kv::gateway::with_gateway(*rpc_server, {options.receive_message_bytes_max}, std::move(http));
  }
  if (pages == kv::api::Pages::kClient) {
    http = kv::api::with_http_access({.origins = config_.cors_origins, .hosts = config_.host_whitelist},
                                     std::move(http));
  }
  rpc_server->set_http(std::move(http));
  const bool metrics = pages == kv::api::Pages::kMetrics;
  for (auto url = urls.begin(); url != urls.end(); ++url) {
    const auto has_same_address = [&](const Url& other) { return same_address(other, *url); };
    if (std::any_of(urls.begin(), url, has_same_address)) continue;
    const bool with_and_without_tls = std::ranges::any_of(
        urls, [&](const Url& other) { return has_same_address(other) && other.has_tls() != url->has_tls(); });
    auto bound = listen(*rpc_server, *url, with_and_without_tls);
    if (!bound)
      return raft::fail(
          with_option_name(metrics ? "listen-metrics-urls" : "listen-client-urls", std::move(bound.error())));
  }
  servers_.push_back(std::move(rpc_server));
  return {};
}

/// `with_and_without_tls`: there are an http and an https URL for this address.
raft::Result<void> ClientServers::listen(kv::rpc::Server& rpc_server, const Url& url,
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
  for (auto& rpc_server : servers_) rpc_server->drain(limit);
}

}  // namespace kv::member
