// Converts between endpoints and URLs. Inside this module, every address is a URL, and its scheme alone
// decides whether a connection uses TLS.
#pragma once

#include <vector>

#include "libraft/base/url.h"
#include "libraft/socket/endpoint.h"

namespace raft {

/// Why an https URL cannot be used without TlsOptions.
inline constexpr const char* kNoPeerTls =
    "the URL uses https, but this member has no certificate or CA for connections to peers";

inline Endpoint endpoint_of(const Url& url) {
  return {url.host, url.port};
}

inline std::vector<Endpoint> endpoints_of(const std::vector<Url>& urls) {
  std::vector<Endpoint> endpoints;
  endpoints.reserve(urls.size());
  for (const Url& url : urls) endpoints.push_back(endpoint_of(url));
  return endpoints;
}

inline Url url_at(const Endpoint& endpoint, bool has_tls) {
  return {
      .scheme = has_tls ? "https" : "http", .host = endpoint.host, .port = endpoint.port, .unix_path = {}};
}

inline std::vector<Url> urls_at(const std::vector<Endpoint>& endpoints, bool has_tls) {
  std::vector<Url> urls;
  urls.reserve(endpoints.size());
  for (const Endpoint& endpoint : endpoints) urls.push_back(url_at(endpoint, has_tls));
  return urls;
}

inline Url with_other_scheme(const Url& url) {
  return url_at(endpoint_of(url), !url.has_tls());
}

}  // namespace raft
