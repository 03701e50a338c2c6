#include "tools/kvd/config.h"

#include <algorithm>
#include <set>
#include <utility>

#include "libkv/member/peer_schemes.h"
#include "libraft/socket/uri_pattern.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/text.h"
#include "tools/kvd/options.h"
#include "tools/kvd/settings.h"

namespace tools::kvd {
namespace {

/// The minimum of --watch-progress-notify-interval, as in etcd.
constexpr std::chrono::milliseconds kWatchProgressMin{100};

/// Returns whether each URL of either list leads to the same address and port as one of the other list.
bool are_equivalent(const std::vector<Url>& left, const std::vector<Url>& right, const LookUp& look_up) {
  const auto covers = [&](const std::vector<Url>& some, const std::vector<Url>& others) {
    return std::ranges::all_of(others, [&](const Url& other) {
      return std::ranges::any_of(some, [&](const Url& url) {
        if (url.scheme != other.scheme || url.port != other.port) return false;
        const std::vector<std::string> addresses = look_up(url);
        return std::ranges::find_first_of(addresses, look_up(other)) != addresses.end();
      });
    });
  };
  return covers(left, right) && covers(right, left);
}

void read_cluster(SettingsReader& reader, Config& config, const LookUp& look_up) {
  const std::string text = reader.text("initial-cluster");
  // etcd takes its default for no value, even if it is set.
  if (text.empty() || (text == "default=http://localhost:2380" && config.name != "default")) {
    config.initial_cluster[config.name] = texts(config.initial_advertise_peer_urls);
    return;
  }
  auto cluster = parse_initial_cluster(text);
  if (!cluster) {
    reader.add_first_start_error("initial-cluster", cluster.error().what);
    return;
  }
  config.initial_cluster = std::move(*cluster);
  std::set<std::string> all_urls;
  for (const auto& [name, urls] : config.initial_cluster) {
    for (const std::string& url : urls) {
      if (!all_urls.insert(url).second && !config.joins)
        return reader.add_first_start_error("initial-cluster", "must not have " + url + " twice");
    }
  }
  const auto own = config.initial_cluster.find(config.name);
  if (own == config.initial_cluster.end()) {
    return reader.add_first_start_error("initial-cluster",
                                        "must contain this member's name, '" + config.name + "'");
  }
  const std::vector<std::string> advertised = sorted(texts(config.initial_advertise_peer_urls));
  const std::vector<std::string> listed = sorted(own->second);
  if (advertised == listed) return;
  // The cluster knows this member by the URLs in --initial-cluster.
  std::vector<Url> known = parse_urls(comma_list(listed)).value_or(std::vector<Url>());
  if (look_up && !config.directory().is_in_use() &&
      are_equivalent(known, config.initial_advertise_peer_urls, look_up)) {
    config.peer_urls_as_set = std::exchange(config.initial_advertise_peer_urls, std::move(known));
    return;
  }
  reader.checked.first_start_errors.push_back(
      "--initial-cluster has " + config.name + "=" + comma_list(listed) +
      " but missing from --initial-advertise-peer-urls=" + comma_list(advertised));
}

/// Fewer than a majority could found several clusters.
void check_bootstrap_expect(SettingsReader& reader, const Config& config) {
  constexpr std::string_view kExpect = "bootstrap-expect";
  const std::size_t members = config.initial_cluster.size();
  const std::size_t majority = members / 2 + 1;
  if (config.bootstrap_expect == 0 || config.joins) return;
  if (config.bootstrap_expect >= majority && config.bootstrap_expect <= members) return;
  reader.add_first_start_error(kExpect, "must be from " + std::to_string(majority) + " to " +
                                            std::to_string(members) + ", as --initial-cluster has " +
                                            std::to_string(members) + " members; 0 means all");
}

void read_member(SettingsReader& reader, Config& config) {
  if (config.data_dir.empty()) config.data_dir = config.name + ".etcd";
  if (std::ranges::find_first_of(config.listen_client_http_urls, config.listen_client_urls) !=
      config.listen_client_http_urls.end()) {
    reader.add_error("listen-client-http-urls", "must have other URLs than --listen-client-urls");
  }
  config.watch_progress_interval = std::max(kWatchProgressMin, config.watch_progress_interval);
  if (!parse_integer(reader.text("quota-backend-bytes"))) {
    reader.add_error(
        "quota-backend-bytes",
        "must be a whole number or a size such as 8GiB; 0 means 2 GiB, a negative number means no limit");
  }
}

void check_timing(SettingsReader& reader, const Config& config) {
  if (config.election_timeout < 5 * config.heartbeat_interval) {
    reader.add_error("election-timeout", "must be at least 5 times --heartbeat-interval (" +
                                             std::to_string(config.heartbeat_interval.count()) + ")");
  }
}

/// An origin is compared with what browsers send, which is a URL without a path.
void check_origins(SettingsReader& reader, const Config& config) {
  for (const std::string& origin : config.cors_origins) {
    const std::size_t scheme = origin.find("://");
    const bool is_origin = scheme != std::string::npos && scheme > 0 && scheme + 3 < origin.size() &&
                           origin.find('/', scheme + 3) == std::string::npos;
    if (origin != "*" && !is_origin)
      reader.add_error("cors", "must have origins like https://example.com:8443, or *");
  }
}

/// Checks the TLS options that clients and peers have in common. `prefix` is the beginning of their names:
/// empty or "peer-". `urls_option` names the URLs that they are for.
void check_tls(SettingsReader& reader, const std::string& prefix, const raft::TlsOptions& tls,
               std::string_view urls_option, bool https) {
  const std::string option = "--" + prefix;
  if (https && (tls.cert_file.empty() || tls.key_file.empty())) {
    reader.add_error(urls_option, "uses TLS, which requires " + option + "cert-file and " + option +
                                      "key-file, or " + option + "auto-tls");
  }
  if (!https && !(tls.cert_file + tls.key_file + tls.trusted_ca_file).empty()) {
    reader.warn(option + "cert-file, " + option + "key-file and " + option + "trusted-ca-file " +
                (prefix.empty() ? "have no effect" : "are only used to connect to other members") + ": --" +
                std::string(urls_option) + " has no https URL");
  }
  if (tls.client_cert_file.empty() != tls.client_key_file.empty()) {
    reader.add_error(prefix + "client-cert-file", "must be set together with " + option + "client-key-file");
  }
  if (!std::ranges::all_of(tls.allowed_uris, raft::is_uri_pattern))
    reader.add_error(prefix.empty() ? "client-cert-allowed-uri" : "peer-cert-allowed-uri",
                     raft::kUriPatternRule);
  if (!tls.trusted_ca_file.empty()) return;
  if (tls.client_cert_auth)
    reader.add_error(prefix + "client-cert-auth", "needs " + option + "trusted-ca-file");
  if (!tls.crl_file.empty() || !tls.allowed_hosts.empty() || !tls.allowed_common_names.empty() ||
      !tls.allowed_uris.empty()) {
    reader.add_error(
        prefix + "trusted-ca-file",
        "must be set: without it, no certificates are requested that could be revoked or allowed");
  }
}

/// Returns whether --auto-tls or --peer-auto-tls has an effect, and then sets the names of the files.
/// They are those of etcd.
bool use_own_certificate(SettingsReader& reader, const std::string& prefix, const std::string& directory,
                         bool https, raft::TlsOptions& tls) {
  const bool has_files = !tls.cert_file.empty() || !tls.key_file.empty();
  if (has_files || !https) {
    reader.warn("--" + prefix + "auto-tls has no effect: " +
                (has_files ? "--" + prefix + "cert-file is set" : "there is no https URL"));
    return false;
  }
  tls.cert_file = directory + "/cert.pem";
  tls.key_file = directory + "/key.pem";
  return true;
}

/// Warns of http URLs beside https URLs that require a certificate.
void check_plain_urls(SettingsReader& reader, const std::string& option, const std::vector<Url>& urls) {
  for (const Url& url : urls) {
    if (url.scheme != "http") continue;
    reader.warn("clients need no certificate at " + url.text() + ", because this URL of --" + option +
                " does not use TLS");
  }
}

void read_client_security(SettingsReader& reader, Config& config) {
  raft::TlsOptions& tls = config.client_tls;
  // As in etcd, the authorities alone are enough to request certificates (ETCD_API.md#certificates).
  tls.client_cert_auth = config.certificate_names || !tls.trusted_ca_file.empty();
  if (tls.client_name != raft::CertificateName::kCommonName && !config.certificate_names)
    reader.add_error("client-cert-user", "needs --client-cert-auth");
  const bool clients = std::ranges::any_of(config.listen_client_urls, &Url::has_tls);
  const bool http = std::ranges::any_of(config.listen_client_http_urls, &Url::has_tls);
  const bool metrics = std::ranges::any_of(config.listen_metrics_urls, &Url::has_tls);
  const bool any = clients || http || metrics;
  config.creates_client_certificate =
      config.creates_client_certificate &&
      use_own_certificate(reader, "", config.data_dir + "/fixtures/client", any, tls);
  const char* const other_option = http ? "listen-client-http-urls" : "listen-metrics-urls";
  check_tls(reader, "", tls, clients || !any ? "listen-client-urls" : other_option, any);
  if (!(clients || http) || !tls.client_cert_auth) return;
  check_plain_urls(reader, "listen-client-urls", config.listen_client_urls);
  check_plain_urls(reader, "listen-client-http-urls", config.listen_client_http_urls);
}

/// Without TLS, anyone who can reach the peer port can act as a member. Only this machine reaches loopback.
void warn_of_open_peer_port(SettingsReader& reader, const Config& config) {
  for (const Url& url : config.listen_peer_urls) {
    const bool is_loopback = url.host == "localhost" || url.host == "::1" || url.host.starts_with("127.");
    if (url.has_tls() || is_loopback) continue;
    reader.warn("anyone who can reach " + url.text() +
                " can change all data, because this URL of --listen-peer-urls does not use TLS; "
                "kvctl cert create makes the certificates for https");
    return;
  }
}

void read_peer_security(SettingsReader& reader, Config& config) {
  raft::TlsOptions& tls = config.peer_tls;
  tls.client_cert_auth |= !tls.trusted_ca_file.empty();
  if (!tls.allowed_common_names.empty() && !tls.allowed_hosts.empty())
    reader.add_error("peer-cert-allowed-cn", "must not be set together with --peer-cert-allowed-hostname");
  config.verify_peer_hosts =
      tls.allowed_common_names.empty() && tls.allowed_hosts.empty() && !config.skips_peer_hosts;
  config.uses_peer_tls = std::ranges::any_of(config.listen_peer_urls, &Url::has_tls);
  // A member that still listens on http needs no certificate, but must accept those of the others.
  if (!config.uses_peer_tls && !tls.client_cert_auth && tls.cert_file.empty())
    tls.skip_verification = std::exchange(config.creates_peer_certificate, false);
  config.creates_peer_certificate =
      config.creates_peer_certificate &&
      use_own_certificate(reader, "peer-", config.data_dir + "/fixtures/peer", config.uses_peer_tls, tls);
  if (config.creates_peer_certificate) {
    tls.skip_verification = true;
    if (tls.client_cert_auth) {
      reader.add_error("peer-auto-tls",
                       "must not be set together with --peer-trusted-ca-file or --peer-client-cert-auth: "
                       "self-signed certificates cannot be verified");
    }
  }
  for (const std::string& url :
       kv::member::urls_with_wrong_scheme(config, texts(config.initial_advertise_peer_urls))) {
    reader.warn("--initial-advertise-peer-urls has " + url +
                ", but --listen-peer-urls has the other scheme; use the same in both, unless a proxy adds or "
                "removes TLS");
  }
  check_tls(reader, "peer-", tls, "listen-peer-urls", config.uses_peer_tls);
  warn_of_open_peer_port(reader, config);
}

void read_clustering(SettingsReader& reader, Config& config, const LookUp& look_up) {
  if (reader.is_set("listen-client-urls") && !reader.is_set("advertise-client-urls")) {
    if (reader.options.origin("listen-client-urls").contains(" line ")) {
      // etcd only insists on it without a file.
      reader.warn("advertise-client-urls is not set, so clients are told to use " +
                  reader.text("advertise-client-urls"));
    } else {
      reader.add_error("advertise-client-urls", "must be set when --listen-client-urls is");
    }
  }
  constexpr std::string_view kState = "initial-cluster-state";
  const std::string error = find_choice_error(*option_tables().find(kState), reader.text(kState));
  if (!error.empty()) reader.add_first_start_error(kState, error);
  read_cluster(reader, config, look_up);
  check_bootstrap_expect(reader, config);
}

}  // namespace

CheckedConfig check_settings(const Settings& given, const LookUp& look_up) {
  CheckedConfig checked;
  Config& config = checked.config;
  Settings settings = with_plain_values(given, checked.warnings);
  add_join_settings(settings, checked);
  SettingsReader reader{ParsedOptions(settings, option_tables()), checked};
  const auto peer_urls = given.find("initial-advertise-peer-urls");
  config.sets_peer_urls = peer_urls != given.end() && !peer_urls->second.value.empty();
  for (const auto& [name, setting] : settings) reader.check(*option_tables().find(name), setting);
  set_fields(reader, config);
  read_member(reader, config);
  check_timing(reader, config);
  read_clustering(reader, config, look_up);
  read_client_security(reader, config);
  check_origins(reader, config);
  read_peer_security(reader, config);
  const raft::TlsPolicy& policy = config.peer_tls.policy = config.client_tls.policy;
  if (policy.min > policy.max)
    reader.add_error("tls-min-version", "must not be above --tls-max-version, which is TLS1.2");
  if (config.audit_log && config.log_level > raft::LogLevel::kInfo)
    reader.add_error("audit-log", "needs --log-level=info or debug");
  return checked;
}

}  // namespace tools::kvd
