// The URLs in options.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/base/url.h"

namespace tools {

using raft::comma_list;
using raft::parse_url;
using raft::parse_urls;
using raft::sorted;
using raft::split_list;
using raft::texts;
using raft::Url;
using raft::UrlUse;

/// The option --initial-cluster: maps the name of each first member to its peer URLs in normalised form.
using InitialCluster = std::map<std::string, std::vector<std::string>>;

/// Parses a list such as "a=http://10.0.0.1:2380,b=http://10.0.0.2:2380". A member with several URLs is
/// listed once for each of them. Returns kInvalidArgument if the list has another form.
inline raft::Result<InitialCluster> parse_initial_cluster(std::string_view text) {
  InitialCluster cluster;
  for (const std::string_view item : split_list(text)) {
    if (item.empty()) continue;
    const auto equals = item.find('=');
    const auto url = equals == std::string_view::npos ? parse_url("") : parse_url(item.substr(equals + 1));
    if (!url) {
      return raft::fail(raft::ErrorCode::kInvalidArgument, "initial-cluster",
                        "must be a list like a=http://10.0.0.1:2380,b=http://10.0.0.2:2380");
    }
    cluster[std::string(item.substr(0, equals))].push_back(url->text());
  }
  return cluster;
}

}  // namespace tools
