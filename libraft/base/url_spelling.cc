#include "libraft/base/url_spelling.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <set>

#include "libraft/base/text.h"

namespace raft {
namespace {

std::set<std::string> canonical_set(const std::vector<std::string>& urls) {
  std::set<std::string> all;
  for (const std::string& url : urls) all.insert(canonical_text(url));
  return all;
}

}  // namespace

Url canonical_url(Url url) {
  // A zone is the name of an interface, whose case matters.
  const std::size_t zone = std::min(url.host.find('%'), url.host.size());
  std::string host = lower_case(url.host.substr(0, zone));
  in6_addr address{};
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (inet_pton(AF_INET6, host.c_str(), &address) == 1 &&
      inet_ntop(AF_INET6, &address, text.data(), text.size()) != nullptr)
    host = text.data();
  url.host = host + url.host.substr(zone);
  return url;
}

std::string canonical_text(const std::string& url) {
  const auto parsed = parse_url(url);
  return parsed ? canonical_url(*parsed).text() : url;
}

bool same_urls(const std::vector<std::string>& left, const std::vector<std::string>& right) {
  return left == right || canonical_set(left) == canonical_set(right);
}

bool share_url(const std::vector<std::string>& left, const std::vector<std::string>& right) {
  const std::set<std::string> known = canonical_set(left);
  return std::ranges::any_of(right,
                             [&](const std::string& url) { return known.contains(canonical_text(url)); });
}

bool is_local_url(const Url& url) {
  const std::string host = canonical_url(url).host;
  return !url.unix_path.empty() || host == "localhost" || host == "::1" ||
         (url.is_address() && host.starts_with("127."));
}

}  // namespace raft
