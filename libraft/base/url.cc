#include "libraft/base/url.h"

#include <arpa/inet.h>

#include <algorithm>
#include <cctype>

#include "libraft/base/text.h"
#include "libraft/base/units.h"

namespace raft {
namespace {

/// A host name, an IPv4 address, or an IPv6 address, which alone may have a zone.
bool is_host(std::string_view text, bool is_ipv6) {
  return !text.empty() && std::ranges::all_of(text, [is_ipv6](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_' || (is_ipv6 && (c == ':' || c == '%'));
  });
}

}  // namespace

std::string Url::text() const {
  if (!unix_path.empty()) return scheme + "://" + unix_path;
  const bool brackets = host.find(':') != std::string::npos;
  return scheme + "://" + (brackets ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

bool Url::is_address() const {
  in6_addr parsed{};  // large enough for IPv4 and IPv6
  return !unix_path.empty() || host == "localhost" || inet_pton(AF_INET, host.c_str(), &parsed) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &parsed) == 1;
}

Result<Url> parse_url(std::string_view text, UrlUse use) {
  const auto refuse = [text](const std::string& what) {
    return fail(ErrorCode::kInvalidArgument, std::string(text), what);
  };
  const std::string example = use == UrlUse::kClients ? "http://10.0.0.1:2379" : "http://10.0.0.1:2380";
  const auto colon = text.find("://");
  if (colon == std::string_view::npos) return refuse("is not a URL; it must be like " + example);
  Url url;
  url.scheme = lower_case(std::string(text.substr(0, colon)));
  std::string_view address = text.substr(colon + 3);
  if (use == UrlUse::kClients && (url.scheme == "unix" || url.scheme == "unixs")) {
    if (address.empty()) return refuse("has no path; it must be like unix:///run/kvd.sock");
    url.unix_path = address;
    return url;
  }
  if (url.scheme != "http" && url.scheme != "https") {
    return refuse("has the scheme '" + url.scheme + "'; it must be " +
                  (use == UrlUse::kClients ? "http, https, unix or unixs" : "http or https"));
  }
  if (address.ends_with('/')) address.remove_suffix(1);
  const auto port_at = address.rfind(':');
  const bool bracketed = address.starts_with('[');
  if (port_at == std::string_view::npos || (bracketed && address[port_at - 1] != ']'))
    return refuse("has no port; it must be like " + example);
  const auto port = parse_number<std::uint16_t>(address.substr(port_at + 1));
  if (!port) return refuse("has no valid port; it must be a number from 0 to 65535");
  url.port = *port;
  url.host = bracketed ? address.substr(1, port_at - 2) : address.substr(0, port_at);
  if (!is_host(url.host, bracketed && url.host.contains(':')))
    return refuse("has no valid host, or a path; it must be like " + example);
  return url;
}

Result<std::vector<Url>> parse_urls(std::string_view text, UrlUse use) {
  std::vector<Url> urls;
  for (const std::string_view item : split_list(text)) {
    ASSIGN_OR_RETURN(urls.emplace_back(), parse_url(item, use));
  }
  return urls;
}

std::vector<std::string> texts(const std::vector<Url>& urls) {
  std::vector<std::string> all;
  for (const Url& url : urls) all.push_back(url.text());
  return all;
}

std::vector<std::string_view> split_list(std::string_view list, char separator) {
  constexpr std::string_view kBlanks = " \t\r\n";
  std::vector<std::string_view> items;
  for (;;) {
    const auto end = std::min(list.find(separator), list.size());
    std::string_view item = list.substr(0, end);
    item.remove_prefix(std::min(item.find_first_not_of(kBlanks), item.size()));
    item = item.substr(0, item.find_last_not_of(kBlanks) + 1);
    items.push_back(item);
    if (end == list.size()) return items;
    list.remove_prefix(end + 1);
  }
}

std::string comma_list(const std::vector<std::string>& items) {
  return joined(items, ",");
}

}  // namespace raft
