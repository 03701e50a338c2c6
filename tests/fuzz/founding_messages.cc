#include "libkv/member/member_list.h"
#include "libraft/base/check.h"
#include "tests/fuzz/target.h"

namespace fuzz {

/// The messages between members that do not belong to a cluster yet.
const Target kFoundingMessages{
    .name = "founding_messages",
    .parse =
        [](std::string_view input) {
          using namespace kv::member;
          static_cast<void>(decode_member_list(input));
          if (const auto request = decode_founding_request(input))
            RAFT_CHECK(decode_founding_request(encode_founding_request(*request)) == *request);
          if (const auto response = decode_founding_response(input))
            RAFT_CHECK(decode_founding_response(encode_founding_response(*response)).value() == *response);
        },
    .corpus =
        [] {
          const raft::Founder founder{.member = raft::NodeId(10), .nonce = 11};
          const std::string members = kv::member::encode_member_list(
              7, {{.id = founder.member, .name = "a", .peer_urls = {"http://a:1"}}});
          return std::vector<std::string>{
              members,
              kv::member::encode_founding_request(
                  {.sender = founder, .ready = 5, .replaces = raft::NodeId(12)}),
              kv::member::encode_founding_response(
                  {.token = "t", .initial_cluster = "a=http://a:1", .etcd_log = raft::EntryId()}),
              kv::member::encode_founding_response({.member_list = members, .replacement = "in progress"})};
        },
};

}  // namespace fuzz
