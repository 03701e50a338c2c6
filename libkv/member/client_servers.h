// The servers for clients: one for --listen-client-urls, and one for --listen-metrics-urls if it is set.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <vector>

#include "libkv/api/audit_log.h"
#include "libkv/api/context.h"
#include "libkv/api/http_pages.h"
#include "libkv/api/metrics.h"
#include "libkv/member/config.h"

namespace kv::member {

class ClientServers {
 public:
  /// Everything passed by reference must exist longer than this object.
  ClientServers(const Config& config, kv::KvServer& server, kv::api::Metrics& metrics,
                std::function<std::vector<kv::api::PeerMetrics>()> peers, raft::LogSink log);

  /// Binds all addresses, and starts to serve metrics and health pages. Errors name the option.
  raft::Result<void> listen();
  /// Starts to serve clients. Connections that were made earlier have been waiting in the listening sockets.
  void serve_clients() { servers_.front()->start(); }
  /// Completes the requests in progress.
  void drain(std::chrono::milliseconds limit);

 private:
  raft::Result<void> add_server(const std::vector<Url>& urls, kv::api::Pages pages);
  raft::Result<void> listen(kv::rpc::Server& rpc_server, const Url& url, bool with_and_without_tls) const;

  const Config& config_;
  const std::unique_ptr<kv::api::AuditLog> audit_;  // null unless --audit-log is set
  const kv::api::Context context_;
  kv::api::Metrics& metrics_;
  const std::function<std::vector<kv::api::PeerMetrics>()> peers_;
  const raft::LogSink log_;
  std::vector<std::unique_ptr<kv::rpc::Server>> servers_;  // the first one serves clients
};

}  // namespace kv::member
