#include "libkv/api/maintenance/peer_urls.h"

#include "libraft/base/url.h"

namespace kv::api {

std::optional<std::vector<std::string>> read_peer_urls(const std::vector<std::string>& texts) {
  std::vector<std::string> urls;
  for (const std::string& text : texts) {
    const auto items = raft::split_list(text);  // without white space
    const auto url = raft::parse_url(items.front());
    if (!url || items.size() != 1 || items.front().ends_with('/')) return std::nullopt;
    urls.push_back(url->text());
  }
  if (urls.empty()) return std::nullopt;
  return urls;
}

}  // namespace kv::api
