#include "libkv/member/cluster_config.h"
#include "libraft/base/check.h"
#include "libraft/cluster/peer_requests.h"
#include "libraft/lifecycle/bootstrap_messages.h"
#include "tests/fuzz/target.h"

namespace fuzz {

/// The messages between members that do not belong to a cluster yet.
const Target kFoundingMessages{
    .name = "founding_messages",
    .parse =
        [](std::string_view input) {
          if (const auto [kind, body] = raft::decode_request(input); kind != raft::PeerRequest::kMembers)
            RAFT_CHECK(raft::encode_request(kind, body) == input);
          static_cast<void>(kv::member::decode_formats(input, 7));
          static_cast<void>(raft::decode_member_list(kv::member::member_codec(), input));
          if (const auto request = raft::decode_bootstrap_request(input))
            RAFT_CHECK(raft::decode_bootstrap_request(raft::encode_bootstrap_request(*request)) == *request);
          if (const auto response = raft::decode_bootstrap_response(input))
            RAFT_CHECK(raft::decode_bootstrap_response(raft::encode_bootstrap_response(*response)).value() ==
                       *response);
        },
    .corpus =
        [] {
          const raft::Bootstrapper bootstrapper{.member = raft::NodeId(10), .nonce = 11};
          const std::string members = raft::encode_member_list(
              kv::member::member_codec(), 7,
              {{.id = bootstrapper.member, .name = "a", .peer_urls = {"http://a:1"}}});
          return std::vector<std::string>{
              members,
              raft::encode_bootstrap_request(
                  {.sender = bootstrapper, .ready = 5, .replaces = raft::NodeId(12)}),
              raft::encode_bootstrap_response(
                  {.token = "t", .initial_cluster = "a=http://a:1", .imported_log = raft::EntryId()}),
              raft::encode_bootstrap_response({.member_list = members, .replacement = "in progress"})};
        },
};

}  // namespace fuzz
