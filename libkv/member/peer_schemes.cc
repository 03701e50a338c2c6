#include "libkv/member/peer_schemes.h"

#include <algorithm>

#include "libraft/net/peer_url.h"

namespace kv::member {

std::optional<raft::TlsOptions> peer_tls_of(const Config& config) {
  const raft::TlsOptions& tls = config.peer_tls;
  if (std::ranges::any_of(config.listen_peer_urls, &Url::has_tls)) return tls;
  const bool is_set =
      !(tls.cert_file + tls.client_cert_file + tls.trusted_ca_file).empty() || tls.skip_verification;
  if (is_set && tls.cert_file.empty() == tls.key_file.empty()) return tls;
  return std::nullopt;
}

std::vector<std::string> urls_with_wrong_scheme(const Config& config, std::vector<std::string> urls) {
  const std::vector<Url>& listeners = config.listen_peer_urls;
  std::erase_if(urls, [&](const std::string& text) {
    const auto url = raft::parse_url(text);
    if (!url) return true;
    // Another port may be forwarded to any of the listeners.
    const bool is_forwarded = std::ranges::count(listeners, url->port, &Url::port) == 0;
    return std::ranges::any_of(listeners, [&](const Url& listener) {
      return listener.scheme == url->scheme && (is_forwarded || listener.port == url->port);
    });
  });
  return urls;
}

std::vector<std::string> with_other_schemes(const std::vector<std::string>& urls) {
  std::vector<std::string> others;
  for (const std::string& text : urls) {
    if (const auto url = raft::parse_url(text)) others.push_back(raft::with_other_scheme(*url).text());
  }
  return others;
}

}  // namespace kv::member
