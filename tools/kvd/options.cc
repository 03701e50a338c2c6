#include "tools/kvd/options.h"

#include <array>

#include "libkv/server/authentication/passwords.h"
#include "libraft/core/membership.h"

namespace tools::kvd {
namespace {

using enum ValueKind;

// Headings of --help.
constexpr std::string_view kMember = "Member";
constexpr std::string_view kCluster = "Cluster";
constexpr std::string_view kRaft = "Raft";
constexpr std::string_view kStorage = "Storage";
constexpr std::string_view kRequests = "Client requests";
constexpr std::string_view kTls = "TLS";
constexpr std::string_view kAuth = "Authentication";
constexpr std::string_view kMonitoring = "Monitoring and logging";
constexpr std::string_view kOther = "Other";

constexpr std::int64_t kUint32Max = std::numeric_limits<std::uint32_t>::max();

/// `help` is one line. If `default_value` is empty, it contains the default in brackets.
constexpr OptionSpec supported(std::string_view name, ValueKind kind, std::string_view default_value,
                               std::string_view group, std::string_view help, std::string_view choices = "") {
  return {.name = name,
          .kind = kind,
          .placeholder = name.ends_with("-file")  ? "FILE"
                         : name.ends_with("-dir") ? "DIR"
                                                  : "",
          .help = help,
          .default_value = default_value,
          .choices = choices,
          .group = group};
}
constexpr OptionSpec supported(std::string_view name, ValueKind kind, std::string_view default_value,
                               std::string_view group, std::string_view help, Range range) {
  OptionSpec option = supported(name, kind, default_value, group, help);
  option.range = range;
  return option;
}
constexpr OptionSpec only_on_command_line(std::string_view name, ValueKind kind, std::string_view help) {
  return {.name = name, .kind = kind, .help = help, .group = kOther, .only_on_command_line = true};
}
constexpr OptionSpec ignored(std::string_view name, ValueKind kind) {
  return {.name = name, .kind = kind, .support = Support::kIgnored};
}
constexpr OptionSpec rejected(std::string_view name, ValueKind kind) {
  return {.name = name, .kind = kind, .support = Support::kRejected};
}
/// The name that etcd gave to an option while it was experimental.
constexpr OptionSpec alias(std::string_view name, std::string_view alias_of) {
  return {.name = name, .alias_of = alias_of};
}

// Options of etcd have the same names as in etcd, and, with a few exceptions, the same defaults (MIGRATION
// FROM ETCD in kvd(8)).
constexpr auto kOptions = std::to_array<OptionSpec>({
    supported("name", kText, "default", kMember, "name of this member"),
    supported("data-dir", kText, "", kMember, "data directory [<name>.etcd]"),
    supported("wal-dir", kText, "", kMember, "directory of the Raft log [<data-dir>/wal]"),
    supported("listen-client-urls", kText, "http://localhost:2379", kMember, "URLs to listen on for clients"),
    supported("listen-client-http-urls", kText, "", kMember,
              "URLs for HTTP; the above are then for gRPC only"),
    supported("advertise-client-urls", kText, "http://localhost:2379", kMember, "client URLs to announce"),
    supported("listen-peer-urls", kText, "http://localhost:2380", kMember,
              "URLs to listen on for other members"),
    supported("initial-advertise-peer-urls", kText, "http://localhost:2380", kMember,
              "peer URLs to announce"),

    supported("initial-cluster", kText, "", kCluster, "initial members: name=url,... [this member]"),
    supported("initial-cluster-state", kText, "new", kCluster, "new, or existing to join a running cluster",
              "new|existing"),
    supported("initial-cluster-token", kText, "etcd-cluster", kCluster, "name of the cluster"),
    supported("bootstrap-expect", kCount, "0", kCluster, "initial members that are enough to start; 0: all",
              Range{0, raft::kMembersMax}),
    supported("replace-lost-members", kSwitch, "true", kCluster, "replace members whose data was lost"),
    supported("peer", kText, "", kCluster, "with join: peer URLs of running members"),
    supported("token", kText, "", kCluster, "with join: token from kvctl member add"),
    supported("strict-reconfig-check", kSwitch, "true", kCluster,
              "reject member changes that risk the quorum"),
    supported("force-new-cluster", kSwitch, "false", kCluster, "run kvd recover before the start, once"),
    supported("max-learners", kCount, "1", kCluster, "maximum number of permanent learners",
              Range{0, raft::kMembersMax}),

    supported("heartbeat-interval", kCount, "100", kRaft, "time between heartbeats of the leader, in ms",
              Range{1, 10000}),
    supported("election-timeout", kCount, "1000", kRaft, "time until followers start an election, in ms",
              Range{1, 50000}),
    supported("election-priority", kCount, "0", kRaft, "0 to 255; the highest is preferred as leader",
              Range{0, 255}),
    supported("pre-vote", kSwitch, "true", kRaft, "run a pre-vote before an election"),
    supported("lease-reads", kSwitch, "false", kRaft, "linearizable reads without a quorum round trip"),
    supported("snapshot-count", kCount, "100000", kRaft, "applied entries between log compactions",
              Range{1, kUint32Max}),
    supported("snapshot-catchup-entries", kCount, "5000", kRaft, "log entries to keep for slow followers",
              Range{0, kUint32Max}),

    supported("quota-backend-bytes", kNumber, "0", kStorage, "database size limit, in bytes; 0: 2 GiB"),
    supported("auto-compaction-mode", kChoice, "periodic", kStorage, "periodic (time) or revision (number)",
              "periodic|revision"),
    supported("auto-compaction-retention", kText, "1h", kStorage, "history to keep; 0: all"),

    supported("max-request-bytes", kCount, "1572864", kRequests, "maximum request size, in bytes",
              Range{1, 1U << 30U}),
    supported("max-txn-ops", kCount, "128", kRequests, "maximum operations in a transaction",
              Range{0, 1U << 20U}),
    supported("max-client-connections", kCount, "65536", kRequests, "maximum number of client connections",
              Range{1, 1U << 24U}),
    supported("max-connections-per-address", kCount, "0", kRequests,
              "the same for one address; 0: 7/8 of all", Range{0, 1U << 24U}),
    supported("max-concurrent-streams", kCount, "4294967295", kRequests, "maximum streams per connection",
              Range{1, kUint32Max}),
    supported("grpc-keepalive-min-time", kDuration, "5s", kRequests,
              "minimum time between pings of a client"),
    supported("grpc-keepalive-interval", kDuration, "2h", kRequests,
              "idle time before the server sends a ping"),
    supported("grpc-keepalive-timeout", kDuration, "20s", kRequests,
              "time to wait for the response to a ping"),
    supported("watch-progress-notify-interval", kDuration, "10m", kRequests,
              "time between progress notifications"),
    supported("enable-grpc-gateway", kSwitch, "true", kRequests, "serve the JSON API under /v3"),
    supported("cors", kText, "", kRequests, "origins whose web pages may use the JSON API, or *"),
    supported("host-whitelist", kText, "*", kRequests, "host names for HTTP requests without TLS"),
    supported("io-threads", kCount, "0", kRequests, "client threads; 0: one per core, up to 4",
              Range{0, 256}),

    supported("cert-file", kText, "", kTls, "certificate to present to clients"),
    supported("key-file", kText, "", kTls, "private key of that certificate"),
    supported("trusted-ca-file", kText, "", kTls, "require client certificates signed by this CA"),
    supported("client-cert-auth", kSwitch, "false", kTls, "require client certificates; common name = user"),
    supported("client-cert-allowed-hostname", kText, "", kTls,
              "host names that client certificates may have"),
    supported("client-crl-file", kText, "", kTls, "revoked client certificates"),
    supported("client-cert-file", kText, "", kTls,
              "certificate for requests to members [that of --cert-file]"),
    supported("client-key-file", kText, "", kTls, "private key of that certificate"),
    supported("auto-tls", kSwitch, "false", kTls, "present a self-signed certificate to clients"),
    supported("peer-cert-file", kText, "", kTls, "certificate to present to other members"),
    supported("peer-key-file", kText, "", kTls, "private key of that certificate"),
    supported("peer-trusted-ca-file", kText, "", kTls, "require member certificates signed by this CA"),
    supported("peer-client-cert-auth", kSwitch, "false", kTls, "require member certificates"),
    supported("peer-cert-allowed-cn", kText, "", kTls, "common names that members may have"),
    supported("peer-cert-allowed-hostname", kText, "", kTls, "host names that members may have"),
    supported("peer-skip-client-san-verification", kSwitch, "false", kTls,
              "accept every certificate signed by the CA"),
    supported("peer-crl-file", kText, "", kTls, "revoked member certificates"),
    supported("peer-client-cert-file", kText, "", kTls,
              "certificate for outgoing connections [that of --peer-cert-file]"),
    supported("peer-client-key-file", kText, "", kTls, "private key of that certificate"),
    supported("peer-auto-tls", kSwitch, "false", kTls, "encrypt with self-signed certificates"),
    supported("self-signed-cert-validity", kCount, "1", kTls, "validity of these certificates, in years",
              Range{1, 100}),
    supported("cipher-suites", kText, "", kTls, "cipher suites for TLS 1.2 [OpenSSL's]"),
    supported("tls-min-version", kText, "TLS1.2", kTls, "minimum version: TLS1.2 or TLS1.3", "TLS1.2|TLS1.3"),
    supported("tls-max-version", kText, "", kTls, "maximum version [TLS1.3]", "TLS1.2|TLS1.3"),

    supported("auth-token", kText, "simple", kAuth, "simple, or jwt,sign-method=METHOD,priv-key=FILE"),
    supported("auth-token-ttl", kCount, "300", kAuth, "lifetime of an unused token, in seconds",
              Range{0, 31536000}),
    supported("bcrypt-cost", kCount, "10", kAuth, "cost of password hashing, 4 to 31",
              Range{kv::kBcryptCostMin, kv::kBcryptCostMax}),
    supported("member-list-without-login", kSwitch, "false", kAuth, "list members without login (Patroni)"),

    supported("listen-metrics-urls", kText, "", kMonitoring, "more URLs for /metrics and the health pages"),
    supported("log-level", kChoice, "info", kMonitoring, "debug, info, warn or error",
              "debug|info|warn|error|panic|fatal"),
    supported("log-format", kChoice, "console", kMonitoring, "console (key=value) or json", "console|json"),
    supported("audit-log", kChoice, "off", kMonitoring, "log changes of users and members, or also of keys",
              "off|admin|keys"),
    supported("warning-unary-request-duration", kDuration, "300ms", kMonitoring,
              "log requests for keys that take this long"),

    supported("config-file", kText, "", kOther, "configuration file"),
    only_on_command_line("help", kSwitch, "print this help and exit"),
    only_on_command_line("version", kSwitch, "print the version and exit"),

    rejected("discovery", kText),
    rejected("discovery-endpoints", kText),
    rejected("discovery-token", kText),
    rejected("discovery-srv", kText),
    rejected("unsafe-no-fsync", kSwitch),

    // These only have a meaning together with rejected options.
    ignored("discovery-srv-name", kText),
    ignored("discovery-fallback", kText),
    ignored("discovery-proxy", kText),
    ignored("discovery-dial-timeout", kDuration),
    ignored("discovery-request-timeout", kDuration),
    ignored("discovery-keepalive-time", kDuration),
    ignored("discovery-keepalive-timeout", kDuration),
    ignored("discovery-insecure-transport", kSwitch),
    ignored("discovery-insecure-skip-tls-verify", kSwitch),
    ignored("discovery-cert", kText),
    ignored("discovery-key", kText),
    ignored("discovery-cacert", kText),
    ignored("discovery-user", kText),
    ignored("discovery-password", kText),

    ignored("initial-election-tick-advance", kSwitch),
    ignored("max-snapshots", kCount),
    ignored("max-wals", kCount),
    ignored("memory-mlock", kSwitch),
    ignored("backend-bbolt-freelist-type", kText),
    ignored("backend-batch-interval", kDuration),
    ignored("backend-batch-limit", kCount),
    ignored("socket-reuse-port", kSwitch),
    ignored("socket-reuse-address", kSwitch),
    ignored("raft-read-timeout", kDuration),
    ignored("raft-write-timeout", kDuration),
    ignored("feature-gates", kText),
    ignored("v2-deprecation", kText),
    ignored("enable-v2", kSwitch),
    ignored("proxy", kText),
    ignored("proxy-failure-wait", kCount),
    ignored("proxy-refresh-interval", kCount),
    ignored("proxy-dial-timeout", kCount),
    ignored("proxy-write-timeout", kCount),
    ignored("proxy-read-timeout", kCount),
    ignored("enable-pprof", kSwitch),
    ignored("metrics", kText),
    ignored("logger", kText),
    ignored("debug", kSwitch),
    ignored("log-package-levels", kText),
    ignored("log-outputs", kText),
    ignored("enable-log-rotation", kSwitch),
    ignored("log-rotation-config-json", kText),
    ignored("warning-apply-duration", kDuration),
    ignored("enable-distributed-tracing", kSwitch),
    ignored("distributed-tracing-address", kText),
    ignored("distributed-tracing-service-name", kText),
    ignored("distributed-tracing-instance-id", kText),
    ignored("distributed-tracing-sampling-rate", kCount),
    ignored("corrupt-check-time", kDuration),
    ignored("compact-hash-check-time", kDuration),
    ignored("compaction-batch-limit", kCount),
    ignored("compaction-sleep-interval", kDuration),
    ignored("bootstrap-defrag-threshold-megabytes", kCount),
    ignored("downgrade-check-time", kDuration),

    alias("experimental-max-learners", "max-learners"),
    alias("experimental-peer-skip-client-san-verification", "peer-skip-client-san-verification"),
    alias("experimental-snapshot-catchup-entries", "snapshot-catchup-entries"),
    alias("experimental-watch-progress-notify-interval", "watch-progress-notify-interval"),
    ignored("experimental-*", kUnknown),
});

/// Options of old versions of etcd, which etcd ignores as well. "config" is not one of them: whoever
/// sets it probably means --config-file, and should get an error.
constexpr auto kObsoleteOptions = std::to_array<OptionSpec>({
    ignored("cluster-active-size", kText),
    ignored("cluster-remove-delay", kText),
    ignored("cluster-sync-interval", kText),
    ignored("force", kSwitch),
    ignored("max-result-buffer", kText),
    ignored("max-retry-attempts", kText),
    ignored("peer-heartbeat-interval", kText),
    ignored("peer-election-timeout", kText),
    ignored("retry-interval", kText),
    ignored("snapshot", kSwitch),
    ignored("v", kSwitch),
    ignored("vv", kSwitch),
    ignored("ca-file", kText),
    ignored("peer-ca-file", kText),
    ignored("log-output", kText),
    ignored("wait-cluster-ready-timeout", kDuration),
    ignored("grpc-additional-server-options", kText),
});

}  // namespace

const OptionTables& option_tables() {
  static const OptionTables tables(kObsoleteOptions, kOptions);
  return tables;
}

}  // namespace tools::kvd
