#include "libraft/base/check.h"
#include "libraft/base/url.h"
#include "libraft/socket/uri_pattern.h"
#include "tests/fuzz/target.h"
#include "tools/common/cluster/join_token.h"
#include "tools/common/cluster/url.h"

namespace fuzz {

/// URLs, lists of them, and the tokens that contain them.
const Target kUrls{
    .name = "urls",
    .parse =
        [](std::string_view input) {
          for (const auto use : {raft::UrlUse::kPeers, raft::UrlUse::kClients}) {
            static_cast<void>(raft::parse_urls(input, use));
            if (const auto url = raft::parse_url(input, use)) {
              RAFT_CHECK(raft::parse_url(url->text(), use).value() == *url);
            }
          }
          if (raft::is_uri_pattern(input)) {
            RAFT_CHECK(raft::matches_uri(input, input));
            RAFT_CHECK(raft::matches_uri(input, std::string(input) + "/x") == input.ends_with('*'));
            RAFT_CHECK(!raft::matches_uri(input, input.substr(0, input.size() - 1)));
          }
          static_cast<void>(tools::parse_initial_cluster(input));
          static_cast<void>(tools::decode_join_token(input));
        },
    .corpus =
        [] {
          return std::vector<std::string>{
              "http://10.0.0.1:2380",
              "https://[::1]:2379,http://localhost:1",
              "https://[10.0.0.1%eth0]:2380",
              "unix:///run/kvd.sock",
              "spiffe://example.org/kvd/*",
              "a=http://10.0.0.1:2380,b=http://[fe80::1]:2380",
              tools::encode_join_token(
                  {.cluster = 1, .member = 2, .name = "a", .peer_urls = {"http://a:1"}})};
        },
};

}  // namespace fuzz
