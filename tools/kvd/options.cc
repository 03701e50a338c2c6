#include "tools/kvd/options.h"

#include <algorithm>
#include <concepts>
#include <functional>
#include <utility>

#include "libraft/base/escape.h"
#include "libraft/base/text.h"
#include "libraft/base/units.h"
#include "tools/common/output/setting_text.h"

namespace tools::kvd {
namespace {

using enum ValueKind;
using CompactionMode = kv::AutoCompactionOptions::Mode;
using Tls = raft::TlsOptions;
using kv::api::AuditScope;
using raft::LogLevel;
using raft::TlsVersion;

/// A row of the table.
struct Option : OptionSpec {
  Option(const OptionSpec& spec) : OptionSpec(spec) {}
  std::string default_text;
  std::string choices_text;
  std::string_view note;  ///< only in rows that note() has made
  decltype(Syntax::plain) plain = plain_value;
  std::function<void(SettingsReader&, Config&)> set_field;  ///< null: read together with other options
  std::function<std::string(const Config&)> get_field;  ///< null: the value in effect is the one that was set
};

/// `help` is one line. If the default is empty, `help` contains it in brackets.
Option supported(std::string_view name, ValueKind kind, std::string default_text, std::string_view help,
                 OptionSpec rest = {}) {
  Option option(rest);
  option.name = name;
  option.kind = kind;
  option.placeholder = name.ends_with("-file") ? "FILE" : name.ends_with("-dir") ? "DIR" : "";
  option.help = help;
  option.default_text = std::move(default_text);
  return option;
}

/// Like raft::format_duration, without units at the end that are 0.
std::string duration_text(std::chrono::nanoseconds duration) {
  std::string text = raft::format_duration(duration);
  while (text.ends_with("m0s") || text.ends_with("h0m")) text.resize(text.size() - 2);
  return text;
}

/// Converts the value of a field to that of its option. A kCount for a duration is in the unit of the field.
template <class T>
std::string field_text(const T& field, [[maybe_unused]] ValueKind kind) {
  if constexpr (std::is_same_v<T, std::string>) {
    return field;
  } else if constexpr (std::is_same_v<T, std::vector<std::string>>) {
    return comma_list(field);
  } else if constexpr (std::is_same_v<T, std::vector<Url>>) {
    return comma_list(texts(field));
  } else if constexpr (std::is_same_v<T, bool>) {
    return field ? "true" : "false";
  } else if constexpr (std::is_integral_v<T>) {
    return std::to_string(field);
  } else {
    return kind == kCount ? std::to_string(field.count()) : duration_text(field);
  }
}

/// The reverse, for a field that still has its default. SettingsReader::check() reports invalid values.
template <class T>
void read_field(SettingsReader& reader, const OptionSpec& option, T& field) {
  const ParsedOptions& given = reader.options;
  const std::string_view name = option.name;
  if constexpr (std::is_same_v<T, std::string>) {
    field = given.text(name);
  } else if constexpr (std::is_same_v<T, std::vector<std::string>>) {
    const std::string text = given.text(name);
    const auto items = split_list(text);
    field = text.empty() ? T() : T(items.begin(), items.end());
  } else if constexpr (std::is_same_v<T, std::vector<Url>>) {
    field = reader.read_urls(name);
  } else if constexpr (std::is_same_v<T, bool>) {
    field = given.is_on(name);
  } else if constexpr (std::is_integral_v<T>) {
    field = T(given.number(name));
  } else {
    field = option.kind == kCount ? T(given.number(name)) : std::chrono::floor<T>(given.duration(name));
  }
}

const Config kDefaults{};

/// An option that sets a field. It has the default of the field, unless `rest` has another one.
Option supported(std::string_view name, ValueKind kind, std::invocable<Config&> auto field,
                 std::string_view help, OptionSpec rest = {}) {
  Option option = supported(name, kind, field_text(std::invoke(field, kDefaults), kind), help, rest);
  if (!rest.default_value.empty()) option.default_text = rest.default_value;
  option.set_field = [field, spec = OptionSpec(option)](SettingsReader& reader, Config& config) {
    read_field(reader, spec, std::invoke(field, config));
  };
  option.get_field = [field, kind](const Config& config) {
    return field_text(std::invoke(field, config), kind);
  };
  return option;
}

/// A switch that clears a field.
Option inverted(std::string_view name, bool kv::member::Config::* field, std::string_view help) {
  Option option = supported(name, kSwitch, field_text(!(kDefaults.*field), kSwitch), help);
  option.set_field = [name, field](SettingsReader& reader, Config& config) {
    config.*field = !reader.options.is_on(name);
  };
  return option;
}

template <class T>
using Words = std::vector<std::pair<std::string, T>>;

/// The same for an option whose words stand for values of the field.
template <class Field, class T = std::remove_cvref_t<std::invoke_result_t<Field, Config&>>>
Option choice(std::string_view name, Field field, const Words<T>& words, std::string_view help,
              OptionSpec rest = {.kind = kChoice, .empty_is_default = true},
              decltype(Syntax::plain) plain = plain_value) {
  const auto usual =
      std::ranges::find(words, std::invoke(field, kDefaults), &std::pair<std::string, T>::second);
  Option option = supported(name, rest.kind, usual->first, help, rest);
  option.choices_text = raft::joined(words, "|", [](const auto& word) { return word.first; });
  option.plain = plain;
  option.set_field = [name, field, words](SettingsReader& reader, Config& config) {
    for (const auto& [word, value] : words) {
      if (word == reader.text(name)) std::invoke(field, config) = value;
    }
  };
  return option;
}

Option parsed(std::string_view name, Syntax syntax, std::string default_text, std::string_view help) {
  Option option = supported(name, kText, std::move(default_text), help);
  option.plain = syntax.plain;
  option.set_field = [name, syntax](SettingsReader& reader, Config& config) {
    syntax.read(reader, name, config);
  };
  return option;
}

/// These name the fields in parts of the configuration.
constexpr auto kCompactionMode = [](auto& config) -> auto& { return config.auto_compaction.mode; };
constexpr auto kTlsMin = [](auto& config) -> auto& { return config.client_tls.policy.min; };
constexpr auto kTlsMax = [](auto& config) -> auto& { return config.client_tls.policy.max; };
auto client_tls(auto field) {
  return [field](auto& config) -> auto& { return config.client_tls.*field; };
}
auto peer_tls(auto field) {
  return [field](auto& config) -> auto& { return config.peer_tls.*field; };
}
/// The heading in --help of the options that follow.
constexpr OptionSpec heading(std::string_view text) {
  return {.group = text};
}
/// Sentences about the preceding option or heading, for the long help.
Option note(std::string_view text) {
  Option row(OptionSpec{});
  row.note = text;
  return row;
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

const Words<TlsVersion> kTlsVersions = {{"TLS1.2", TlsVersion::kTls12}, {"TLS1.3", TlsVersion::kTls13}};
const Words<raft::CertificateName> kUserSources = {{"cn", raft::CertificateName::kCommonName},
                                                   {"uri", raft::CertificateName::kUri},
                                                   {"uri-or-cn", raft::CertificateName::kUriOrCommonName}};
const Words<LogLevel> kLogLevels = {{"debug", LogLevel::kDebug},  {"info", LogLevel::kInfo},
                                    {"warn", LogLevel::kWarning}, {"error", LogLevel::kError},
                                    {"panic", LogLevel::kError},  {"fatal", LogLevel::kError}};

// Options of etcd have the same names as in etcd, and, with a few exceptions, the same defaults (MIGRATION
// FROM ETCD in kvd(8)).
const auto kOptions = std::to_array<Option>({
    heading("Member"),
    supported("name", kText, &Config::name, "name of this member"),
    supported("data-dir", kText, &Config::data_dir, "data directory [<name>.etcd]"),
    note("Under systemd, the default is the StateDirectory of the service."),
    supported("wal-dir", kText, &Config::wal_dir, "directory of the Raft log [<data-dir>/member/wal]"),
    note("After a restore without this option, the first start moves the log here."),
    supported("listen-client-urls", kText, &Config::listen_client_urls, "URLs to listen on for clients",
              {.default_value = kv::member::kEtcdClientUrl, .empty_is_default = true}),
    note("If you set it, also set --advertise-client-urls."),
    supported("listen-client-http-urls", kText, &Config::listen_client_http_urls,
              "URLs for HTTP; the above are then for gRPC only"),
    note("With this option, kvctl top and kvctl doctor get no metrics."),
    supported("advertise-client-urls", kText, &Config::advertise_client_urls, "client URLs to announce",
              {.default_value = kv::member::kEtcdClientUrl}),
    supported("listen-peer-urls", kText, &Config::listen_peer_urls, "URLs to listen on for other members",
              {.default_value = kv::member::kEtcdPeerUrl, .empty_is_default = true}),
    supported("initial-advertise-peer-urls", kText, &Config::initial_advertise_peer_urls,
              "peer URLs to announce", {.default_value = kv::member::kEtcdPeerUrl, .empty_is_default = true}),
    heading("Cluster"),
    supported("initial-cluster", kText, "", "initial members: name=url,... [this member]"),
    note("This option and the next two decide how a member without data starts. Once it has data, the "
         "cluster's own list of members counts. Keep this list up to date nevertheless: the member tries "
         "these URLs too if it cannot reach another member, and needs them to rejoin after it has lost its "
         "data."),
    choice("initial-cluster-state", &Config::joins, {{"new", false}, {"existing", true}},
           "new, or existing to join a running cluster", {.kind = kText}),  // only the first start checks it
    note("A member that lists only itself, at a peer URL beyond loopback, creates a cluster only if new is "
         "set "
         "explicitly. Set it for the first start only."),
    supported("initial-cluster-token", kText, &Config::initial_cluster_token, "name of the cluster"),
    note("It must be the same for all initial members."),
    supported("bootstrap-expect", kCount, &Config::bootstrap_expect,
              "initial members needed to bootstrap; 0: all"),
    note("It must be at least a majority. Remove it after the first start."),
    supported("replace-lost-members", kSwitch, &Config::replace_lost_members,
              "replace members whose data was lost"),
    parsed("peer", kPeersToJoin, "", "with join: peer URLs of running members"),
    supported("token", kText, "", "with join: token from kvctl member add"),
    note("It supplies the default name and peer URLs. By default, clients are then served on port 2379 of "
         "the same addresses. It is not a secret, and does not expire."),
    supported("strict-reconfig-check", kSwitch, &Config::strict_reconfig_check,
              "reject member changes that risk the quorum"),
    supported("force-new-cluster", kSwitch, &Config::force_new_cluster,
              "keep only this member, as kvd recover does"),
    note("If you leave it set, later starts with these settings ignore it, so that members added since then "
         "stay. To recover again, use kvd recover."),
    supported("convert-restored", kSwitch, &Config::convert_restored,
              "convert data that etcdutl has just restored"),
    note("All other data of etcd is still refused, so the option can stay set."),
    supported("max-learners", kCount, &Config::max_learners, "maximum number of permanent learners"),
    heading("Raft and storage"),
    supported("heartbeat-interval", kCount, &Config::heartbeat_interval,
              "time between heartbeats of the leader, in ms", {.measure = Measure::kMilliseconds}),
    note("It should be about the round-trip time between the members."),
    supported("election-timeout", kCount, &Config::election_timeout,
              "longest wait for a silent leader, in ms", {.measure = Measure::kMilliseconds}),
    note("It must be at least five heartbeat intervals. Use the same two values on all members. A silent "
         "leader is normally replaced after a quarter of this time, but at least 2.5 heartbeat intervals "
         "and 250 ms, plus a round trip. If a leader was only stalled, and is heard again within the "
         "timeout, followers wait for twice that stall, up to the whole timeout, during the next 60 "
         "timeouts."),
    supported("election-priority", kCount, &Config::election_priority,
              "0 to 255; the highest is preferred as leader"),
    supported("pre-vote", kSwitch, &Config::pre_vote, "run a pre-vote before an election"),
    note("Without it, followers always wait for the whole election timeout."),
    supported("lease-reads", kSwitch, &Config::lease_reads, "linearizable reads without a quorum round trip"),
    note("Set it on all members. The rates of their clocks must differ by less than 10%, or reads may return "
         "stale data after a leader change. Followers then wait for the election timeout even if the "
         "leader's process has ended, and a write at a follower of three members needs two round trips "
         "instead of one."),
    supported("snapshot-count", kCount, &Config::snapshot_count, "applied entries between log compactions"),
    supported("snapshot-catchup-entries", kCount, &Config::snapshot_catchup_entries,
              "log entries to keep for slow followers"),
    supported("quota-backend-bytes", kNumber, &Config::quota_bytes, "database size limit, in bytes; 0: 2 GiB",
              {.default_value = "0", .measure = Measure::kBytes}),
    note("The size is counted before compression, and a negative number means no limit. Above it, the alarm "
         "NOSPACE allows only reads, deletions and compactions, until a tenth of the quota is free again. "
         "Set the same quota on all members: a higher one applies if at least half of the voters have it."),
    choice("auto-compaction-mode", kCompactionMode,
           {{"periodic", CompactionMode::kPeriodic}, {"revision", CompactionMode::kRevision}},
           "periodic (time) or revision (number)"),
    parsed("auto-compaction-retention", kRetention, duration_text(kDefaults.auto_compaction.period),
           "history to keep; 0: all"),
    note("With periodic, it is a duration or a number of hours. With revision, it is a number of revisions, "
         "and all are kept by default. The default of one hour does not apply to a store that was created "
         "under the name etcd, or moved from etcd: that keeps all history."),
    heading("Client requests"),
    supported("max-request-bytes", kCount, &Config::max_request_bytes, "maximum request size, in bytes",
              {.measure = Measure::kBytes}),
    supported("max-txn-ops", kCount, &Config::max_txn_ops, "maximum operations in a transaction"),
    supported("max-client-connections", kCount, &Config::max_client_connections,
              "maximum number of client connections"),
    note("The hard limit of open files also applies."),
    supported("max-connections-per-address", kCount, &Config::max_connections_per_address,
              "the same for one address; 0: 7/8 of all"),
    note("An IPv6 /64 network counts as one address. The default suits clients behind a proxy; lower it if "
         "each client has its own address."),
    supported("max-concurrent-streams", kCount, &Config::max_concurrent_streams,
              "maximum streams per connection"),
    note("Values above 100000 count as 100000."),
    supported("grpc-keepalive-min-time", kDuration, &Config::grpc_keepalive_min_time,
              "minimum time between pings of a client"),
    note("Clients may always ping every 5 ms, so larger values act like 5ms."),
    supported("grpc-keepalive-interval", kDuration, &Config::keepalive_interval,
              "idle time before the server sends a ping"),
    supported("grpc-keepalive-timeout", kDuration, &Config::grpc_keepalive_timeout,
              "time to wait for the response to a ping"),
    supported("watch-progress-notify-interval", kDuration, &Config::watch_progress_interval,
              "time between progress notifications"),
    note("The minimum is 100ms. For Kubernetes, use 5s."),
    supported("enable-grpc-gateway", kSwitch, &Config::enable_grpc_gateway, "serve the JSON API under /v3"),
    note("Each path also accepts a WebSocket."),
    supported("cors", kText, &Config::cors_origins, "origins whose web pages may use the JSON API, or *"),
    note("Pages of other origins get the status 403; etcd allows all by default."),
    supported("host-whitelist", kText, &Config::host_whitelist, "host names for HTTP requests without TLS"),
    note("Requests for other hosts get the status 421."),
    supported("io-threads", kCount, &Config::io_threads, "client threads; 0: one per CPU core, up to 4"),
    heading("TLS"),
    note("Certificates and keys are in PEM format."),
    supported("trusted-network", kSwitch, &Config::trusted_network, "admit peers whose keys are unknown"),
    note("Everyone who can reach the peer port can then read and change all data. This also allows http URLs "
         "for "
         "clients beside options that need https."),
    supported("cert-file", kText, client_tls(&Tls::cert_file), "certificate to present to clients"),
    supported("key-file", kText, client_tls(&Tls::key_file), "private key of that certificate"),
    supported("trusted-ca-file", kText, client_tls(&Tls::trusted_ca_file),
              "require client certificates signed by this CA"),
    supported("client-cert-auth", kSwitch, &Config::certificate_names,
              "require client certificates; common name = user"),
    choice("client-cert-user", client_tls(&Tls::client_name), kUserSources,
           "source of the user: cn, uri or uri-or-cn"),
    supported("client-cert-allowed-hostname", kText, client_tls(&Tls::allowed_hosts),
              "host names that client certificates may have"),
    supported("client-cert-allowed-uri", kText, client_tls(&Tls::allowed_uris),
              "URIs (SPIFFE IDs) that clients may have"),
    supported("client-crl-file", kText, client_tls(&Tls::crl_file), "revoked client certificates"),
    note("The lists, in PEM or DER format, also apply to established connections. Unlike in etcd, each "
         "revokes only certificates of its own issuer."),
    supported("client-cert-file", kText, client_tls(&Tls::client_cert_file),
              "for etcd's settings: checked, but not used"),
    supported("client-key-file", kText, client_tls(&Tls::client_key_file), "private key of that certificate"),
    supported("auto-tls", kSwitch, &Config::creates_client_certificate,
              "present a self-signed certificate to clients"),
    note("Clients cannot verify it, so it does not protect against an attacker who can change the traffic."),
    supported("peer-cert-file", kText, peer_tls(&Tls::cert_file), "certificate to present to other members"),
    supported("peer-key-file", kText, peer_tls(&Tls::key_file), "private key of that certificate"),
    supported("peer-trusted-ca-file", kText, peer_tls(&Tls::trusted_ca_file),
              "require member certificates signed by this CA"),
    note("A certificate must also have the host of a member's peer URL as a subject alternative name, unless "
         "the options below allow other names."),
    supported("peer-client-cert-auth", kSwitch, peer_tls(&Tls::client_cert_auth),
              "require member certificates"),
    supported("peer-cert-allowed-cn", kText, peer_tls(&Tls::allowed_common_names),
              "common names that members may have"),
    supported("peer-cert-allowed-hostname", kText, peer_tls(&Tls::allowed_hosts),
              "host names that members may have"),
    supported("peer-cert-allowed-uri", kText, peer_tls(&Tls::allowed_uris),
              "URIs (SPIFFE IDs) that members may have"),
    inverted("peer-skip-client-san-verification", &Config::verify_peer_hosts,
             "accept every certificate signed by the CA"),
    note("Everyone who has such a certificate can then read and change all data."),
    supported("peer-crl-file", kText, peer_tls(&Tls::crl_file), "revoked member certificates"),
    supported("peer-client-cert-file", kText, peer_tls(&Tls::client_cert_file),
              "certificate for outgoing connections [that of --peer-cert-file]"),
    supported("peer-client-key-file", kText, peer_tls(&Tls::client_key_file),
              "private key of that certificate"),
    supported("peer-auto-tls", kSwitch, &Config::creates_peer_certificate,
              "encrypt with self-signed certificates"),
    note("They are not verified, so they do not protect the peer port."),
    supported("self-signed-cert-validity", kCount, &Config::self_signed_cert_validity,
              "validity of these certificates, in years"),
    choice("tls-min-version", kTlsMin, kTlsVersions, "minimum version: TLS1.2 or TLS1.3"),
    choice("tls-max-version", kTlsMax, kTlsVersions, "maximum version"),
    parsed("cipher-suites", kCipherSuites, "", "cipher suites for TLS 1.2 [OpenSSL's]"),
    note("Use their IANA names. A list with only suites of TLS 1.3 disables TLS 1.2."),
    heading("Authentication"),
    parsed("auth-token", kTokenType, "simple", "simple, or jwt,sign-method=METHOD,priv-key=FILE"),
    supported("auth-token-ttl", kCount, &Config::auth_token_ttl, "lifetime of an unused token, in seconds",
              {.measure = Measure::kSeconds}),
    supported("bcrypt-cost", kCount, &Config::bcrypt_cost, "cost of password hashing, 4 to 31"),
    note("Each step doubles the CPU time of a login, which is about 50 ms by default."),
    supported("member-list-without-login", kSwitch, &Config::member_list_without_login,
              "list members without login (Patroni)"),
    heading("Monitoring and logging"),
    supported("listen-metrics-urls", kText, &Config::listen_metrics_urls,
              "more URLs for /metrics and the health checks"),
    choice("log-level", &Config::log_level, kLogLevels, "debug, info, warn or error",
           {.kind = kChoice, .empty_is_default = true}, plain_log_level),
    choice("log-format", &Config::log_json, {{"console", false}, {"json", true}},
           "console (key=value) or json"),
    supported("log-outputs", kText, &Config::log_outputs, "files that get a copy of the log"),
    note("The log always goes to standard error too. The files may be renamed or truncated at any time."),
    supported("enable-log-rotation", kSwitch, "false", "rotate these files by size"),
    supported("log-rotation-config-json", kText, "", "JSON: maxsize (MiB), maxbackups, maxage, compress"),
    note("By default, maxsize is 100, and maxbackups is 100, which is also its maximum. maxage is in days."),
    choice("audit-log", &Config::audit_log,
           {{"off", std::nullopt}, {"admin", AuditScope::kAdministration}, {"keys", AuditScope::kKeys}},
           "log changes of users and members, or also of keys", {.kind = kChoice}),
    note("The value is off, admin or keys; see AUDIT LOG in kvd(8)."),
    supported("warning-unary-request-duration", kDuration, &Config::warning_unary_request_duration,
              "log requests for keys that take this long"),
    heading("Other"),
    supported("config-file", kText, "", "configuration file"),
    supported("help", kSwitch, "", "print this help and exit", {.only_on_command_line = true}),
    supported("version", kSwitch, "", "print the version and exit", {.only_on_command_line = true}),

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
    ignored("ca-file", kText),
    ignored("peer-ca-file", kText),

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
    ignored("log-output", kText),
    ignored("wait-cluster-ready-timeout", kDuration),
    ignored("grpc-additional-server-options", kText),
});

std::vector<OptionSpec> make_specs() {
  std::vector<OptionSpec> specs;
  std::string_view group;
  for (const Option& option : kOptions) {
    if (!option.group.empty()) group = option.group;
    if (option.name.empty()) continue;
    OptionSpec& spec = specs.emplace_back(option);
    spec.default_value = option.default_text;
    spec.choices = option.choices_text;
    if (!spec.help.empty()) spec.group = group;
  }
  return specs;
}

}  // namespace

const OptionTables& option_tables() {
  static const std::vector<OptionSpec> specs = make_specs();
  static const OptionTables tables(kObsoleteOptions, specs);
  return tables;
}

bool is_protection(std::string_view name) {
  const OptionSpec* const option = option_tables().find(name);
  if (option == nullptr || name.ends_with("cert-file") || name.ends_with("key-file")) return false;
  return option->group == "TLS" || option->group == "Authentication" || name == "audit-log" ||
         name == "host-whitelist";
}

bool is_file_of_protection(std::string_view name) {
  return is_protection(name) && name.ends_with("-file");
}

std::string_view note_on(std::string_view name) {
  const auto row = std::ranges::adjacent_find(kOptions, [name](const Option& option, const Option& next) {
    return (option.name == name || option.group == name) && !next.note.empty();
  });
  return row == kOptions.end() ? std::string_view() : std::next(row)->note;
}

Settings with_plain_values(Settings settings, std::vector<std::string>& warnings) {
  for (auto& [name, setting] : settings) {
    const auto row = std::ranges::find(kOptions, name, &Option::name);
    PlainValue plain =
        (row == kOptions.end() ? plain_value : row->plain)(*option_tables().find(name), setting.value);
    if (plain.differs)
      warnings.push_back(setting.origin + " is '" + setting.value + "'; kvd uses " + plain.text + " instead");
    setting.value = std::move(plain.text);
  }
  return settings;
}

void set_fields(SettingsReader& reader, Config& config) {
  for (const Option& option : kOptions) {
    if (option.set_field) option.set_field(reader, config);
  }
}

std::string effective_settings(const Settings& given, const Config& config) {
  constexpr std::size_t kSourceColumn = 52;
  std::vector<std::string> warnings;  // check_settings() has reported them
  const ParsedOptions options(with_plain_values(given, warnings), option_tables());
  std::string text;
  for (const Option& option : kOptions) {
    if (option.help.empty() || option.only_on_command_line) continue;
    const std::string value = option.get_field ? option.get_field(config) : options.text(option.name);
    const std::string& origin = options.origin(option.name);
    std::string source = origin.starts_with("--") ? "command line" : origin.substr(0, origin.rfind(": "));
    if (source.empty()) {
      const bool is_derived =
          option.get_field && value != option.default_text && value != option.get_field(kDefaults);
      source.append(is_derived ? "from other settings" : "default");
    }
    std::string line = std::string(option.name).append(" = ").append(setting_text(value));
    if (value.empty() && is_file_of_protection(option.name)) line.insert(0, "# ");
    line.resize(std::max(line.size(), kSourceColumn), ' ');
    text.append(line).append("  # ").append(raft::printable(source)).append("\n");
  }
  return text;
}

}  // namespace tools::kvd
