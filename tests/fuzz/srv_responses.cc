#include <string>
#include <string_view>
#include <vector>

#include "libraft/base/check.h"
#include "tests/fuzz/target.h"
#include "tools/kvctl/cluster/discovery.h"

namespace fuzz {

/// What a DNS server answers to a query for SRV records.
const Target kSrvResponses{
    .name = "srv_responses",
    .parse =
        [](std::string_view input) {
          for (const auto& record : tools::kvctl::parse_srv_response(input)) {
            RAFT_CHECK(record.port != 0 && !record.target.empty());
            RAFT_CHECK(record.target.find_first_of("/:@, \\\n") == std::string::npos);
          }
        },
    .corpus =
        [] {
          using namespace std::string_literals;
          const std::string header = "\0\1\201\200\0\1\0\1\0\0\0\0"s;
          const std::string question = "\2_s\4_tcp\4test\0\0\41\0\1"s;
          const std::string answer = "\300\14\0\41\0\1\0\0\0\1\0\12\0\1\0\2\11\113\1a\300\24"s;
          const std::string response = header + question + answer;
          RAFT_CHECK(tools::kvctl::parse_srv_response(response).at(0).target == "a.test");
          return std::vector{response};
        },
};

}  // namespace fuzz
