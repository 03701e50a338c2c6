// The HTTP pages /version, /health, /livez, /readyz and /metrics (ETCD_API.md#http-pages).
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "libkv/api/context.h"
#include "libkv/api/metrics.h"
#include "libkv/export.h"

namespace kv::api {

/// Which pages a port serves: all of them on client ports; all but /version on the ports of
/// --listen-metrics-urls.
enum class Pages : std::uint8_t { kClient, kMetrics };

/// Which checks /health, /livez and /readyz make.
enum class ProbeChecks : std::uint8_t {
  kAll,  ///< also those for hangs and full disks
  /// Like kAll, but kubeadm's startup probe passes on a full disk: /readyz, or /health?serializable=false in
  /// its older versions. A member that is killed again and again cannot be given the deletions that make
  /// room.
  kForKubeadm,
};

/// Creates the handler of the pages. `peers` returns the transport's statistics for /metrics. `context` and
/// `metrics` must outlive the handler.
KV_EXPORT rpc::HttpHandler http_pages(const Context& context, Metrics& metrics,
                                      std::function<std::vector<PeerMetrics>()> peers,
                                      Pages pages = Pages::kClient, ProbeChecks checks = ProbeChecks::kAll);

/// Creates the handler for a member that waits for others, or opens its data: it is alive, but not ready.
KV_EXPORT rpc::HttpHandler pages_while_starting();

}  // namespace kv::api
