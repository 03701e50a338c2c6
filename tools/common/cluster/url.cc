
#include "tools/common/cluster/url.h"

namespace tools {

raft::Result<InitialCluster> parse_initial_cluster(std::string_view text) {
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
