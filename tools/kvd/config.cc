#include "tools/kvd/config.h"

#include <algorithm>
#include <optional>
#include <set>
#include <span>
#include <utility>

#include "libraft/base/text.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/text.h"
#include "tools/kvd/join.h"
#include "tools/kvd/options.h"
#include "tools/kvd/settings.h"

namespace tools::kvd {
namespace {

using std::chrono::milliseconds;

/// The minimum of --watch-progress-notify-interval, as in etcd.
constexpr milliseconds kWatchProgressMin{100};

/// Parses a duration in Go's format: "300ms", "5s", "1h30m". Returns nothing if it has no unit, or is above 0
/// and below a millisecond, which is probably a mistake in the unit.
std::optional<milliseconds> parse_milliseconds(std::string_view text) {
  const bool has_unit = text == "0" || text.find_last_of("smh") + 1 == text.size();
  const auto parsed = has_unit ? parse_duration(text) : std::nullopt;
  if (!parsed || (parsed->count() > 0 && *parsed < milliseconds(1))) return std::nullopt;
  return std::chrono::duration_cast<milliseconds>(*parsed);
}

/// Returns what is wrong with a value if it is not one of the option's choices.
std::string find_choice_error(const OptionSpec& option, std::string_view value) {
  const auto choices = split_list(option.choices, '|');
  return std::ranges::count(choices, value) > 0 ? "" : "must be one of: " + raft::joined(choices, ", ");
}

/// Returns what is wrong with a value, or an empty string. As in etcd, a duration needs a unit, and the case
/// of letters matters.
std::string find_error(const OptionSpec& option, const std::string& value) {
  if (option.kind == ValueKind::kSwitch)
    return value == "true" || value == "false" ? "" : "must be true or false";
  if (option.kind == ValueKind::kDuration)
    return parse_milliseconds(value) ? "" : "must be a duration like 300ms, 5s or 2h";
  if (option.kind == ValueKind::kChoice) return find_choice_error(option, value);
  if (option.kind != ValueKind::kCount) return "";
  const auto number = parse_integer(value);
  if (number && *number >= option.range.min && *number <= option.range.max) return "";
  return "must be a whole number from " + std::to_string(option.range.min) + " to " +
         std::to_string(option.range.max);
}

/// Reads settings one by one and collects the errors in them.
class SettingsReader {
 public:
  SettingsReader(const Settings& settings, CheckedConfig& result)
      : options(settings, option_tables()), checked(result) {}

  std::string text(std::string_view name) const { return options.text(name); }
  bool is_set(std::string_view name) const { return options.is_set(name); }

  /// Checks a value against the table of options.
  void check(const OptionSpec& option, const Setting& setting) {
    const bool is_requested = setting.value != "" && setting.value != "false";
    if (option.support == Support::kIgnored) {
      warn(setting.origin + " is an option of etcd that has no effect in kvd");
    } else if (option.support == Support::kSupported) {
      if (const std::string error = find_error(option, setting.value); !error.empty())
        add_error(option.name, error);
    } else if (is_requested) {
      checked.errors.push_back(setting.origin + " is '" + setting.value +
                               "'; kvd does not support this option, so it must not be set");
    }
  }
  /// Returns what is wrong with the value of an option that has choices, or an empty string.
  std::string choice_error(std::string_view name) const {
    return find_choice_error(*option_tables().find(name), text(name));
  }
  /// Checks and returns the URLs of an option.
  std::vector<Url> check_urls(std::string_view name) {
    auto parsed = read_urls(options, name);
    if (parsed) return std::move(*parsed);
    const auto& [code, url, what] = parsed.error();
    add_error(name, url == text(name) ? what : "has the URL '" + url + "', which " + what);
    return {};
  }
  /// Checks URLs to listen on. Their hosts must be addresses, so that it is clear which interface is meant
  /// (URLs in kvd(8)).
  void check_addresses(std::string_view name) {
    for (const Url& url : check_urls(name)) {
      if (!url.is_address()) add_error(name, "must use an IP address or localhost, not '" + url.host + "'");
    }
  }
  void warn(std::string warning) { checked.warnings.push_back(std::move(warning)); }
  void add_error(std::string_view name, const std::string& what) {
    checked.errors.push_back(describe(name, what));
  }
  void add_first_start_error(std::string_view name, const std::string& what) {
    checked.first_start_errors.push_back(describe(name, what));
  }

  const ParsedOptions options;
  CheckedConfig& checked;

 private:
  std::string describe(std::string_view name, const std::string& what) const {
    const std::string origin = is_set(name) ? options.origin(name) : "--" + std::string(name);
    return origin + " is '" + text(name) + "'; it " + what;
  }
};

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
  config.wal_dir = config.directory().log();
  reader.check_addresses("listen-client-urls");
  reader.check_addresses("listen-client-http-urls");
  if (std::ranges::find_first_of(config.listen_client_http_urls, config.listen_client_urls) !=
      config.listen_client_http_urls.end()) {
    reader.add_error("listen-client-http-urls", "must have other URLs than --listen-client-urls");
  }
  reader.check_addresses("listen-peer-urls");
  reader.check_addresses("listen-metrics-urls");
  config.watch_progress_interval = std::max(kWatchProgressMin, config.watch_progress_interval);
  if (!parse_integer(reader.text("quota-backend-bytes"))) {
    reader.add_error("quota-backend-bytes",
                     "must be a whole number; 0 means 2 GiB, a negative number means no limit");
  }
}

/// Reads the retention as etcd does: a number without a unit means hours, or revisions with
/// --auto-compaction-mode=revision.
void read_auto_compaction(SettingsReader& reader, Config& config) {
  using Mode = kv::AutoCompactionOptions::Mode;
  constexpr std::string_view kRetention = "auto-compaction-retention";
  const bool by_revision = config.auto_compaction.mode == Mode::kRevision;
  // The default is a duration. As in etcd, there is no default for a number of revisions.
  const bool unset = by_revision && !reader.is_set(kRetention);
  const std::string text = unset ? "0" : reader.text(kRetention);
  const std::int64_t number = parse_integer(text).value_or(-1);
  kv::AutoCompactionOptions& options = config.auto_compaction;
  options = {};
  if (by_revision) {
    if (number < 0 && parse_milliseconds(text)) {
      // etcd keeps as many revisions as the duration has nanoseconds.
      reader.warn(
          "--auto-compaction-retention is a duration, but --auto-compaction-mode is revision; as in etcd, "
          "all history is kept");
    } else if (number < 0) {
      reader.add_error(kRetention, "must be a number of revisions with --auto-compaction-mode=revision");
    }
    if (number > 0) options = {.mode = Mode::kRevision, .revisions = number};
    return;
  }
  constexpr std::int64_t kHoursMax = 1000000;
  const auto period = number >= 0 && number <= kHoursMax
                          ? std::optional(milliseconds(std::chrono::hours(number)))
                          : parse_milliseconds(text);
  if (!period) reader.add_error(kRetention, "must be a number of hours or a duration like 30m or 2h");
  if (period && period->count() > 0) options = {.mode = Mode::kPeriodic, .period = *period};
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
    reader.warn(option + "cert-file, " + option + "key-file and " + option +
                "trusted-ca-file have no effect: --" + std::string(urls_option) + " has no https URL");
  }
  if (tls.client_cert_file.empty() != tls.client_key_file.empty()) {
    reader.add_error(prefix + "client-cert-file", "must be set together with " + option + "client-key-file");
  }
  if (!tls.trusted_ca_file.empty()) return;
  if (tls.client_cert_auth)
    reader.add_error(prefix + "client-cert-auth", "needs " + option + "trusted-ca-file");
  if (!tls.crl_file.empty() || !tls.allowed_hosts.empty() || !tls.allowed_common_names.empty()) {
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

/// Returns the values of "NAME=VALUE,...". Adds errors like etcd.
std::map<std::string, std::string> read_token_options(SettingsReader& reader,
                                                      std::span<const std::string_view> words) {
  std::map<std::string, std::string> values;
  for (const std::string_view word : words) {
    const std::size_t equals = word.find('=');
    const std::string name(word.substr(0, equals));
    if (equals == std::string_view::npos) {
      reader.add_error("auth-token", "must have the form jwt,NAME=VALUE,...");
    } else if (!values.emplace(name, word.substr(equals + 1)).second) {
      reader.add_error("auth-token", "must not set " + name + " twice");
    }
  }
  return values;
}

void read_token_type(SettingsReader& reader, Config& config) {
  const std::string text = reader.text("auth-token");
  const std::vector<std::string_view> words = split_list(text);
  const std::string_view type = words.front();
  if (type != "simple" && type != "jwt") {
    return reader.add_error("auth-token", "must be simple, or begin with jwt,sign-method=");
  }
  auto values = read_token_options(reader, std::span(words).subspan(1));
  if (type != "jwt") return;
  kv::JwtOptions& jwt = config.jwt.emplace();
  for (auto& [name, value] : values) {
    if (name == "sign-method") {
      jwt.method = value;
    } else if (name == "pub-key") {
      jwt.public_key_file = value;
    } else if (name == "priv-key") {
      jwt.private_key_file = value;
    } else if (name != "ttl") {
      reader.warn("--auth-token: " + name + " is unknown and has no effect");
    } else if (const auto ttl = parse_milliseconds(value); ttl && *ttl >= std::chrono::seconds(1)) {
      jwt.ttl = *ttl;
    } else if (!value.empty()) {
      reader.add_error("auth-token", "must have a ttl of at least 1s, such as 10m");
    }
  }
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
  config.verify_peer_hosts = tls.allowed_common_names.empty() && tls.allowed_hosts.empty() &&
                             !reader.options.is_on("peer-skip-client-san-verification");
  config.uses_peer_tls = std::ranges::any_of(config.listen_peer_urls, &Url::has_tls);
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
  if (config.uses_peer_tls && !std::ranges::all_of(config.listen_peer_urls, &Url::has_tls)) {
    reader.add_error("listen-peer-urls", "must be either all http or all https");
  }
  check_tls(reader, "peer-", tls, "listen-peer-urls", config.uses_peer_tls);
  warn_of_open_peer_port(reader, config);
}

/// Reads a TLS version as etcd does: an empty value means `limit`.
raft::TlsVersion tls_version(SettingsReader& reader, std::string_view name, raft::TlsVersion limit) {
  if (reader.text(name).empty()) return limit;
  if (const std::string error = reader.choice_error(name); !error.empty()) reader.add_error(name, error);
  return reader.text(name) == "TLS1.3" ? raft::TlsVersion::kTls13 : raft::TlsVersion::kTls12;
}

raft::TlsPolicy read_tls_policy(SettingsReader& reader) {
  constexpr std::string_view kSuites = "cipher-suites";
  raft::TlsPolicy policy;
  policy.min = tls_version(reader, "tls-min-version", policy.min);
  policy.max = tls_version(reader, "tls-max-version", policy.max);
  if (policy.min > policy.max) {
    reader.add_error("tls-min-version",
                     "must not be above --tls-max-version, which is " + reader.text("tls-max-version"));
  }
  const std::string suites = reader.text(kSuites);
  if (suites.empty()) return policy;
  if (policy.min == raft::TlsVersion::kTls13) {
    reader.add_error(
        kSuites,
        "must not be set with --tls-min-version=TLS1.3: the cipher suites of TLS 1.3 cannot be configured");
    return policy;
  }
  const auto is_of_tls13 = [](std::string_view suite) {
    return suite == "TLS_AES_128_GCM_SHA256" || suite == "TLS_AES_256_GCM_SHA384" ||
           suite == "TLS_CHACHA20_POLY1305_SHA256";
  };
  if (policy.max == raft::TlsVersion::kTls13 && std::ranges::all_of(split_list(suites), is_of_tls13)) {
    policy.min = raft::TlsVersion::kTls13;  // TLS 1.2 has no cipher suite left
    return policy;
  }
  auto ciphers = raft::openssl_ciphers(split_list(suites));
  if (ciphers) {
    policy.ciphers = std::move(*ciphers);
  } else {
    reader.add_error(kSuites, ciphers.error().what);
  }
  return policy;
}

void read_clustering(SettingsReader& reader, Config& config, const LookUp& look_up) {
  reader.check_urls("advertise-client-urls");
  reader.check_urls("initial-advertise-peer-urls");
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
  config.joins = reader.text(kState) == "existing";
  if (const std::string error = reader.choice_error(kState); !error.empty())
    reader.add_first_start_error(kState, error);
  read_cluster(reader, config, look_up);
  check_bootstrap_expect(reader, config);
}

void read_logging(SettingsReader& reader, Config& config) {
  const std::string level = reader.text("log-level");
  if (level == "debug") {
    config.log_level = raft::LogLevel::kDebug;
  } else if (level == "info") {
    config.log_level = raft::LogLevel::kInfo;
  } else {
    config.log_level = level == "warn" ? raft::LogLevel::kWarning : raft::LogLevel::kError;
  }
  config.log_json = reader.text("log-format") == "json";
  if (const std::string scope = reader.text("audit-log"); scope != "off")
    config.audit_log = scope == "keys" ? kv::api::AuditScope::kKeys : kv::api::AuditScope::kAdministration;
  if (config.audit_log && config.log_level > raft::LogLevel::kInfo)
    reader.add_error("audit-log", "needs --log-level=info or debug");
}

}  // namespace

CheckedConfig check_settings(const Settings& given, const LookUp& look_up) {
  CheckedConfig checked;
  Config& config = checked.config;
  Settings settings = with_plain_values(given, checked.warnings);
  add_join_settings(settings, checked);
  SettingsReader reader(settings, checked);
  const auto peer_urls = given.find("initial-advertise-peer-urls");
  config.sets_peer_urls = peer_urls != given.end() && !peer_urls->second.value.empty();
  config.join_peers = texts(reader.check_urls("peer"));
  for (const auto& [name, setting] : settings) reader.check(*option_tables().find(name), setting);
  set_fields(reader.options, config);
  read_member(reader, config);
  read_auto_compaction(reader, config);
  check_timing(reader, config);
  read_clustering(reader, config, look_up);
  read_client_security(reader, config);
  read_token_type(reader, config);
  check_origins(reader, config);
  read_peer_security(reader, config);
  config.client_tls.policy = config.peer_tls.policy = read_tls_policy(reader);
  read_logging(reader, config);
  return checked;
}

}  // namespace tools::kvd
