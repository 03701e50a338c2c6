// The servers at --listen-client-urls, and at --listen-client-http-urls and --listen-metrics-urls if they are
// set.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/request_log.h"
#include "libkv/api/context.h"
#include "libkv/api/http_pages.h"
#include "libkv/api/metrics.h"
#include "libkv/member/config.h"

namespace kv::member {

/// Its functions are called in the order of their declarations. Their errors name the option.
class ClientServers {
 public:
  /// Everything passed by reference, here and to listen(), must exist longer than this object.
  ClientServers(const Config& config, kv::api::Metrics& metrics, raft::LogSink log);

  /// Answers health checks at the URLs without gRPC, while this member waits for others or opens its data.
  raft::Result<void> serve_probes();
  /// Returns the error that listen() would have for a client URL.
  raft::Result<void> check_ports() const;
  /// Binds the client URLs, and starts to serve the metrics and health pages of `server`.
  raft::Result<void> listen(kv::KvServer& server, std::function<std::vector<kv::api::PeerMetrics>()> peers);
  /// Starts to serve clients. Connections that were made earlier have been waiting in the listening sockets.
  void serve_clients();
  raft::Result<std::shared_ptr<rpc::LocalConnection>> connect_locally() {
    return clients_->connect_locally();
  }
  /// Completes the requests in progress.
  void drain(std::chrono::milliseconds limit);

 private:
  /// A server without gRPC. It says that the member is starting until `has_pages` is set.
  struct HttpServer {
    kv::rpc::HttpHandler pages;  // does not change after that
    std::atomic<bool> has_pages = false;
    std::unique_ptr<kv::rpc::Server> server;  // null if there are no URLs
  };

  raft::Result<void> start(HttpServer& http, const char* option, const std::vector<Url>& urls,
                           kv::api::Pages pages);
  raft::Result<void> bind(kv::rpc::Server& rpc_server, const char* option,
                          const std::vector<Url>& urls) const;
  raft::Result<void> bind(kv::rpc::Server& rpc_server, const Url& url, bool with_and_without_tls) const;

  const Config& config_;
  const std::unique_ptr<kv::api::AuditLog> audit_;  // null unless --audit-log is set
  kv::api::RequestLog requests_;
  kv::api::Metrics& metrics_;
  const raft::LogSink log_;
  std::optional<kv::api::Context> context_;
  std::unique_ptr<kv::rpc::Server> clients_;
  HttpServer http_;  // its gateway calls the methods of clients_
  HttpServer monitoring_;
};

}  // namespace kv::member
