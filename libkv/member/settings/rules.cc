#include "libkv/member/settings/rules.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "libkv/directory/member_files.h"
#include "libkv/member/settings/numbers.h"
#include "libkv/member/settings/security.h"
#include "libraft/base/url_spelling.h"
#include "libraft/socket/lookup.h"

namespace kv::member {
namespace {

std::vector<Url> without_repetitions(const std::vector<Url>& urls) {
  std::vector<Url> distinct;
  for (const Url& url : urls) {
    if (std::ranges::count(distinct, raft::canonical_url(url), raft::canonical_url) == 0)
      distinct.push_back(url);
  }
  return distinct;
}

/// Returns the valid URLs, and adds an error for each other one.
std::vector<Url> parse_each(const std::string& option, const std::vector<std::string>& list,
                            std::vector<ConfigError>& errors, raft::UrlUse use = raft::UrlUse::kPeers) {
  std::vector<Url> urls;
  for (const std::string& text : list) {
    if (auto url = raft::parse_url(text, use)) {
      urls.push_back(std::move(*url));
    } else {
      errors.push_back({option, "has the URL '" + text + "', which " + url.error().what});
    }
  }
  return urls;
}

/// Returns the URLs of this member in --initial-cluster.
std::vector<Url> listed_urls(const Config& config) {
  const auto own = config.initial_cluster.find(config.name);
  if (own == config.initial_cluster.end()) return {};
  return raft::parse_urls(raft::comma_list(raft::sorted(own->second))).value_or(std::vector<Url>());
}

/// Returns the hosts of peer URLs with the default client port.
std::vector<Url> client_urls_at(std::vector<Url> urls, const Config& config) {
  for (Url& url : urls) {
    url.scheme = config.client_tls.cert_file.empty() ? "http" : "https";
    url.port = raft::parse_url(kEtcdClientUrl)->port;
  }
  return urls;
}

/// A member with a join token has the peer URLs with which it was added. As its peers run on other machines,
/// its clients probably do as well.
void use_added_urls(Config& config, ConfigReport& report) {
  const std::vector<Url> added = listed_urls(config);
  if (added.empty()) return;
  const std::string list = raft::comma_list(texts(added));
  std::vector<Url>& advertised = config.initial_advertise_peer_urls;
  if (advertised.empty()) advertised = added;
  if (!raft::same_urls(texts(advertised), texts(added))) {
    report.first_start_errors.push_back(
        {"initial-advertise-peer-urls",
         "is '" + raft::comma_list(texts(advertised)) + "', but the member was added with " + list, true});
  }
  config.initial_cluster[config.name] = texts(advertised);
  if (config.listen_peer_urls.empty() && !std::ranges::all_of(added, &Url::is_address)) {
    report.errors.push_back(
        {"listen-peer-urls",
         "must be set: " + list + " contains a host name, and kvd listens only on IP addresses or localhost",
         true});
    return;
  }
  if (config.listen_peer_urls.empty()) config.listen_peer_urls = added;
  if (!config.listen_client_urls.empty()) return;
  config.listen_client_urls = client_urls_at(config.listen_peer_urls, config);
  if (config.advertise_client_urls.empty()) config.advertise_client_urls = client_urls_at(advertised, config);
}

void use_etcd_defaults(Config& config, ConfigReport& report) {
  if (config.join_token) use_added_urls(config, report);
  const auto or_default = [](std::vector<Url>& urls, std::string_view usual) {
    if (urls.empty()) urls.push_back(*raft::parse_url(usual));
  };
  or_default(config.listen_client_urls, kEtcdClientUrl);
  or_default(config.advertise_client_urls, kEtcdClientUrl);
  or_default(config.listen_peer_urls, kEtcdPeerUrl);
  or_default(config.initial_advertise_peer_urls, kEtcdPeerUrl);
  if (config.data_dir.empty()) config.data_dir = config.name + ".etcd";
}

void apply_url_rules(Config& config, ConfigReport& report) {
  const auto check = [&](const std::string& option, std::vector<Url>& urls) {
    const bool is_for_peers = option.contains("peer");
    urls = without_repetitions(parse_each(option, texts(urls), report.errors,
                                          is_for_peers ? raft::UrlUse::kPeers : raft::UrlUse::kClients));
    if (!option.starts_with("listen-")) return;
    // The hosts must be addresses, so that it is clear which interface is meant (URLs in kvd(8)).
    for (const Url& url : urls) {
      if (url.is_address()) continue;
      const std::string rule = " use an IP address or localhost, not '" + url.host + "'";
      // Another program than kvd may listen on host names.
      if (config.uses_etcd_defaults) {
        report.refuse(option, "must" + rule);
      } else {
        report.warn(("--" + option + " should").append(rule));
      }
    }
    // 0.0.0.0 includes the IPv6 addresses, whose port could not be bound again.
    std::erase_if(urls, [given = urls](Url url) {
      return std::exchange(url.host, "0.0.0.0").contains(':') && std::ranges::count(given, url) > 0;
    });
  };
  if (config.listen_peer_urls.empty()) report.refuse("listen-peer-urls", "must name at least one URL");
  check("listen-client-urls", config.listen_client_urls);
  check("listen-client-http-urls", config.listen_client_http_urls);
  check("listen-peer-urls", config.listen_peer_urls);
  check("listen-metrics-urls", config.listen_metrics_urls);
  check("advertise-client-urls", config.advertise_client_urls);
  check("initial-advertise-peer-urls", config.initial_advertise_peer_urls);
  config.join_peers = texts(parse_each("peer", config.join_peers, report.errors));
  for (auto& [name, urls] : config.initial_cluster) {
    if (urls.empty()) report.refuse_first_start("initial-cluster", "must have a URL for '" + name + "'");
    urls = texts(parse_each("initial-cluster", urls, report.first_start_errors));
  }
  if (raft::share_url(texts(config.listen_client_http_urls), texts(config.listen_client_urls))) {
    report.refuse("listen-client-http-urls", "must have other URLs than --listen-client-urls");
  }
}

/// Fewer than a majority could bootstrap several clusters.
void check_bootstrap_expect(ConfigReport& report, const Config& config) {
  constexpr std::string_view kExpect = "bootstrap-expect";
  const std::size_t members = config.initial_cluster.size();
  const std::size_t majority = members / 2 + 1;
  if (config.bootstrap_expect == 0 || config.joins) return;
  if (config.bootstrap_expect >= majority && config.bootstrap_expect <= members) return;
  report.refuse_first_start(kExpect, "must be from " + std::to_string(majority) + " to " +
                                         std::to_string(members) + ", as --initial-cluster has " +
                                         std::to_string(members) + " members; 0 means all");
}

void apply_bootstrap_rules(Config& config, ConfigReport& report) {
  config.joins |= config.join_token.has_value();
  if (config.advertise_client_urls.empty()) config.advertise_client_urls = config.listen_client_urls;
  std::vector<Url>& own = config.initial_advertise_peer_urls;
  if (own.empty()) own = config.listen_peer_urls;
  if (config.initial_cluster.empty()) config.initial_cluster[config.name] = texts(own);
  if (!config.join_token && !config.initial_cluster.contains(config.name))
    report.refuse_first_start("initial-cluster", "must contain this member's name, '" + config.name + "'");
  check_bootstrap_expect(report, config);
}

void check_new_cluster(const Config& config, ConfigReport& report) {
  if (!config.join_peers.empty())
    report.refuse_first_start("peer", "is only for a member that joins a running cluster");
  std::set<std::string> seen;
  for (const auto& [name, urls] : config.initial_cluster) {
    for (const std::string& url : urls) {
      if (!seen.insert(raft::canonical_text(url)).second)
        return report.refuse_first_start("initial-cluster", "must not have " + url + " twice");
    }
  }
}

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

/// The cluster knows this member by the URLs in --initial-cluster. `is_implied`: it has no URLs to
/// advertise but those that it listens on, to which the listed ones may be forwarded.
void match_listed_urls(Config& config, ConfigReport& report, const LookUp& look_up, bool is_implied) {
  std::vector<Url> listed = listed_urls(config);
  const std::vector<std::string> advertised = raft::sorted(texts(config.initial_advertise_peer_urls));
  if (listed.empty() || raft::same_urls(advertised, texts(listed))) return;
  const DataDirectory directory = config.directory();
  const auto pending = MemberFiles(directory).pending_procedure();
  if (!pending) return;  // the check of the directory reports that
  const bool starts_empty =
      !directory.is_in_use() || (*pending && (*pending)->kind != raft::Procedure::Kind::kRecovery);
  if (!starts_empty && is_implied) return;
  const bool is_same =
      look_up && starts_empty && are_equivalent(listed, config.initial_advertise_peer_urls, look_up);
  if (is_implied && !is_same) {
    report.warn("other members connect to " + raft::comma_list(texts(listed)) +
                " of --initial-cluster, which must lead to " + raft::comma_list(advertised));
  }
  if (is_same || is_implied) {
    config.peer_urls_as_set = std::exchange(config.initial_advertise_peer_urls, std::move(listed));
    return;
  }
  report.first_start_errors.push_back(
      {"initial-cluster",
       "has " + config.name + "=" + raft::comma_list(texts(listed)) +
           " but missing from --initial-advertise-peer-urls=" + raft::comma_list(advertised),
       true});
}

/// Returns the field of Config that an option sets.
std::string field_of(std::string option) {
  static const std::map<std::string_view, const char*> kOtherNames{
      {"auth-token", "jwt"},
      {"auto-compaction-retention", "auto_compaction"},
      {"cipher-suites", "policy.ciphers"},
      {"client-cert-allowed-uri", "client_tls.allowed_uris"},
      {"client-cert-auth", "certificate_names or client_tls.client_cert_auth"},
      {"client-cert-file", "client_tls.client_cert_file"},
      {"client-cert-user", "client_tls.client_name"},
      {"cors", "cors_origins"},
      {"peer", "join_peers"},
      {"peer-auto-tls", "creates_peer_certificate"},
      {"peer-cert-allowed-cn", "peer_tls.allowed_common_names"},
      {"peer-cert-allowed-uri", "peer_tls.allowed_uris"},
      {"tls-min-version", "policy.min"},
      {"trusted-ca-file", "client_tls.trusted_ca_file"}};
  if (const auto found = kOtherNames.find(option); found != kOtherNames.end()) return found->second;
  std::ranges::replace(option, '-', '_');
  constexpr std::string_view kOfPeers = "peer_";
  return option.starts_with(kOfPeers) ? "peer_tls." + option.substr(kOfPeers.size()) : option;
}

}  // namespace

std::vector<std::string> look_up_host(const Url& url) {
  std::vector<std::string> all;
  for (const auto& found : raft::resolve({url.host, url.port}).value_or(raft::Addresses()))
    all.push_back(found.address().to_string());
  return all;
}

ConfigReport apply_rules(Config& config, const LookUp& look_up) {
  ConfigReport report;
  const bool has_chosen = !config.initial_advertise_peer_urls.empty();
  config.sets_peer_urls |= has_chosen;
  if (config.uses_etcd_defaults) use_etcd_defaults(config, report);
  if (config.data_dir.empty()) report.refuse("data-dir", "must be set");
  apply_number_rules(config, report);
  apply_url_rules(config, report);
  apply_bootstrap_rules(config, report);
  if (!config.joins) check_new_cluster(config, report);
  match_listed_urls(config, report, look_up, !has_chosen && !config.uses_etcd_defaults);
  apply_security_rules(config, report);
  return report;
}

bool is_first_start(const Config& config) {
  return !config.directory().is_in_use() && !config.directory().is_moving();
}

raft::Result<void> first_error_of(const ConfigReport& report, const Config& config) {
  if (report.errors.empty() && (report.first_start_errors.empty() || !is_first_start(config))) return {};
  const ConfigError& first = (report.errors.empty() ? report.first_start_errors : report.errors).front();
  return raft::fail(raft::ErrorCode::kInvalidArgument, field_of(first.option), first.what);
}

raft::Result<void> complete_config(Config& config) {
  ConfigReport report;
  apply_bootstrap_rules(config, report);
  return config.joins ? raft::Result<void>() : first_error_of(report, config);
}

}  // namespace kv::member
