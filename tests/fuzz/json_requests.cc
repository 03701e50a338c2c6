#include "libkv/api/proto/rpc.pb.h"
#include "libkv/gateway/json.h"
#include "libkv/gateway/routes.h"
#include "libraft/base/check.h"
#include "tests/fuzz/target.h"

namespace fuzz {
namespace {

template <class Message>
kv::gateway::RequestReader reader_of() {
  return {*Message::descriptor(), 1U << 30U, kv::rpc::Code::kUnknown};
}

/// Every message that is read can be written as JSON, and read again.
template <class Message>
void read_json_messages(std::string_view body) {
  auto reader = reader_of<Message>();
  reader.add(body.substr(0, body.size() / 2), false);
  for (int i = 0; i < 5; ++i) {
    const auto bytes = reader.next();
    if (!bytes || (!*bytes && reader.has_ended())) return;
    if (!*bytes) {
      reader.add(body.substr(body.size() / 2), true);
      continue;
    }
    const auto text = kv::gateway::to_json(*Message::descriptor(), **bytes);
    if (!text) continue;  // an escape in a string has made it invalid UTF-8
    auto again = reader_of<Message>();
    again.add(*text, true);
    RAFT_CHECK(again.next().value_or(std::nullopt) == *bytes);
  }
}

}  // namespace

/// Bodies and paths of the JSON gateway.
const Target kJsonRequests{
    .name = "json_requests",
    .parse =
        [](std::string_view input) {
          static_cast<void>(kv::gateway::find_route(input));
          read_json_messages<etcdserverpb::TxnRequest>(input);
          read_json_messages<etcdserverpb::WatchRequest>(input);
          read_json_messages<etcdserverpb::MemberAddRequest>(input);
          kv::gateway::JsonStream response(*etcdserverpb::TxnResponse::descriptor(), input.size(), 4);
          static_cast<void>(response.convert(input));
        },
    .corpus =
        [] {
          return std::vector<std::string>{
              "/v3/kv/range",
              R"({"compare":[{"lease":0,"version":-1.50e+1,"version":"-15"}],"success":null})",
              R"({"compare":[{"target":"MOD","key":"YQ==","mod_revision":"5"}],)"
              R"("success":[{"requestPut":{"key":"YQ==","value":[1,2,255],"lease":7}}],)"
              R"("failure":[{"request_txn":{"success":[{"request_range":{"key":"YQ==","sort_order":2}}]}}]})",
              R"({"create_request":{"key":"YQ==","filters":["NOPUT",1]}} {"cancel_request":{"watch_id":"1"}})",
              R"({"peerURLs":["http://a:1","http://\u00e4\ud83d\ude00:2"],"isLearner":true,"other":1e3})"};
        },
};

}  // namespace fuzz
