#include "libraft/cluster/peer_schemes.h"

#include <algorithm>

#include "libraft/net/peer_url.h"

namespace raft {
namespace {

bool listens_only_with_tls(const ClusterConfig& config) {
  return std::ranges::all_of(config.listen_peer_urls, &Url::has_tls);
}

}  // namespace

Result<std::vector<Url>> urls_to_dial(const ClusterConfig& config,
                                      const std::vector<std::string>& peer_urls) {
  std::vector<Url> urls;
  const auto add = [&urls](const Url& url) {
    if (std::ranges::count(urls, url) == 0) urls.push_back(url);
  };
  for (const std::string& text : peer_urls) {
    ASSIGN_OR_RETURN(const Url url, parse_url(text));
    add(url);
    if (!url.has_tls() && listens_only_with_tls(config)) add(with_other_scheme(url));
  }
  return urls;
}

std::vector<std::string> urls_to_ask(const ClusterConfig& config, const std::vector<std::string>& peer_urls) {
  std::vector<std::string> all;
  for (const std::string& text : peer_urls) {
    for (const Url& url : urls_to_dial(config, {text}).value_or(std::vector<Url>()))
      all.push_back(url.text());
  }
  return all;
}

bool verifies_all_callers(const ClusterConfig& config) {
  return verifies_peers(config.tls) && std::ranges::all_of(config.listen_peer_urls, &Url::has_tls);
}

std::vector<std::string> without_outdated_http(const ClusterConfig& config, std::vector<std::string> urls) {
  if (!listens_only_with_tls(config)) return urls;
  for (std::string& text : urls) {
    if (const auto url = parse_url(text); url && !url->has_tls()) text = with_other_scheme(*url).text();
  }
  return urls;
}

}  // namespace raft
