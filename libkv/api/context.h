// The state and options shared by all services of the API, and the function that registers the services.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "libkv/export.h"
#include "libkv/rpc/server.h"
#include "libkv/server/server.h"

namespace kv::api {

/// The version of etcd whose API kvd implements, as reported to clients. 3.7 is the first version with
/// RangeStream, and the first whose AuthStatus needs no authentication. Clients only require a minimum:
/// Kubernetes relies on progress requests of watches from 3.4.31 and 3.5.13 on, etcd's Go client can refuse
/// servers that are more than one minor version older than itself, and Patroni expects the JSON gateway under
/// /v3 from 3.4 on. Some clients parse only digits and dots, so the version has no suffix.
inline constexpr std::string_view kEtcdVersion = "3.7.1";
/// The version that all members support, and the version of the storage format in etcd's terms. kvd has no
/// rolling upgrade from older versions of etcd, so it always has the major and minor version of kEtcdVersion.
inline constexpr std::string_view kClusterVersion = "3.7.0";
static_assert(kClusterVersion.substr(0, kClusterVersion.rfind('.')) ==
              kEtcdVersion.substr(0, kEtcdVersion.rfind('.')));

struct ApiOptions {
  std::size_t txn_ops_max = 128;
  std::int64_t quota_bytes = 2147483648;  ///< as reported to clients; negative: no quota
  std::uint32_t learners_max = 1;
  std::size_t connections_max = 65536;               ///< of clients, for /metrics
  std::string version;                               ///< of kvd, for /metrics
  std::chrono::milliseconds election_timeout{1000};  ///< of this member, for /metrics
  /// If the client asked for fragments, watch responses of at least this size are split.
  std::size_t watch_fragment_bytes = 2097152;
  /// Clients without a token are authenticated by the common name of their certificate
  /// (ETCD_API.md#certificates).
  bool certificate_names = false;
  /// MemberList requires no authentication, as in older versions of etcd.
  bool open_member_list = false;
};

class AuditLog;
class Metrics;
class RequestLog;

/// Must outlive the rpc server with which the services are registered.
struct Context {
  KvServer& server;
  ApiOptions options;
  Metrics* metrics = nullptr;      ///< not owned; null: no metrics are collected
  AuditLog* audit = nullptr;       ///< not owned; null: writes are not recorded
  RequestLog* requests = nullptr;  ///< not owned; null: slow requests and the load are not recorded
};

/// Registers all methods of the API.
KV_EXPORT void register_services(rpc::Server& server, const Context& context);

}  // namespace kv::api
