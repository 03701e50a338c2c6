#include "libraft/base/check.h"
#include "libraft/base/url.h"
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
          static_cast<void>(tools::parse_initial_cluster(input));
          static_cast<void>(tools::decode_join_token(input));
        },
    .corpus =
        [] {
          return std::vector<std::string>{
              "http://10.0.0.1:2380", "https://[::1]:2379,http://localhost:1", "unix:///run/kvd.sock",
              "a=http://10.0.0.1:2380,b=http://[fe80::1]:2380",
              tools::encode_join_token(
                  {.cluster = 1, .member = 2, .name = "a", .peer_urls = {"http://a:1"}})};
        },
};

}  // namespace fuzz
