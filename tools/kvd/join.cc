// `kvd join`: derives the settings of a new member from its token.
#include <algorithm>
#include <array>

#include "tools/common/cluster/join_token.h"
#include "tools/common/cluster/url.h"
#include "tools/kvd/config.h"
#include "tools/kvd/options.h"

namespace tools::kvd {
namespace {

constexpr std::string_view kTokenOrigin = "--token";
constexpr std::array<std::string_view, 3> kConflictingOptions = {"initial-cluster", "initial-cluster-state",
                                                                 "initial-cluster-token"};

bool same_urls(const std::string& list, const std::vector<std::string>& expected) {
  const auto urls = parse_urls(list);
  return !urls || sorted(texts(*urls)) == sorted(expected);  // errors are reported elsewhere
}

/// The client URLs if they are not set: the hosts of the peer URLs with the default client port. As peers run
/// on other machines, clients probably do as well.
std::string client_urls(const Settings& settings, std::string_view peer_option) {
  const std::string default_value(option_tables().find("listen-client-urls")->default_value);
  const auto peer_urls = parse_urls(settings.find(peer_option)->second.value);
  if (!peer_urls) return default_value;  // reported elsewhere
  Url url = *parse_url(default_value);
  const auto certificate = settings.find("cert-file");
  if (certificate != settings.end() && !certificate->second.value.empty()) url.scheme = "https";
  std::vector<std::string> urls;
  for (const Url& peer_url : *peer_urls) {
    url.host = peer_url.host;
    if (std::ranges::find(urls, url.text()) == urls.end()) urls.push_back(url.text());
  }
  return comma_list(urls);
}

void add_token_settings(const JoinToken& token, Settings& settings, CheckedConfig& checked) {
  const auto set_if_missing = [&](std::string_view name, std::string value) {
    settings.try_emplace(std::string(name), Setting{std::move(value), std::string(kTokenOrigin)});
  };
  const std::string own = comma_list(token.peer_urls);
  set_if_missing("name", token.name);
  set_if_missing("initial-advertise-peer-urls", own);
  set_if_missing("initial-cluster-state", "existing");
  const Setting& advertised = settings.find("initial-advertise-peer-urls")->second;
  if (!same_urls(advertised.value, token.peer_urls)) {
    checked.first_start_errors.push_back(advertised.origin + " is '" + advertised.value +
                                         "', but the member was added with " + own);
  }
  if (!settings.contains("listen-peer-urls")) {
    const auto urls = parse_urls(own);
    if (!urls || !std::ranges::all_of(*urls, &Url::is_address)) {
      checked.errors.push_back("--listen-peer-urls must be set: " + own +
                               " contains a host name, and kvd listens only on IP addresses or localhost");
      return;
    }
    set_if_missing("listen-peer-urls", own);
  }
  if (settings.contains("listen-client-urls")) return;
  set_if_missing("listen-client-urls", client_urls(settings, "listen-peer-urls"));
  set_if_missing("advertise-client-urls", client_urls(settings, "initial-advertise-peer-urls"));
}

}  // namespace

void add_join_settings(Settings& settings, CheckedConfig& checked) {
  const auto set = settings.find("token");
  if (set == settings.end()) {
    if (settings.contains("peer")) checked.errors.emplace_back("--peer requires --token");
    return;
  }
  if (!settings.contains("peer")) checked.errors.push_back(*missing_for_join(settings));
  for (const std::string_view other : kConflictingOptions) {
    const auto conflicting = settings.find(other);
    if (conflicting == settings.end()) continue;
    checked.first_start_errors.push_back(conflicting->second.origin + " must not be set together with " +
                                         set->second.origin);
  }
  auto token = decode_join_token(set->second.value);
  if (!token) {
    checked.errors.push_back(set->second.origin + ": the " + token.error().where + " " + token.error().what);
    return;
  }
  add_token_settings(*token, settings, checked);
  checked.config.join_token = kv::Identity{token->cluster, token->member};
}

std::optional<std::string> missing_for_join(const Settings& settings) {
  if (!settings.contains("peer")) return "--peer is missing; set it to the peer URL of a running member";
  if (!settings.contains("token"))
    return "--token is missing; set it to the token that kvctl member add printed";
  return std::nullopt;
}

}  // namespace tools::kvd
