#include <google/protobuf/io/coded_stream.h>

#include "libkv/api/call/unary.h"
#include "libkv/api/kv/decode.h"
#include "libraft/base/check.h"
#include "tests/fuzz/target.h"

namespace fuzz {
namespace {

constexpr std::size_t kTxnOpsMax = 128;

/// Parses a request as the API does, and encodes the command that follows from it. Every member must be able
/// to decode this.
template <class Request, class... Limits>
void parse_request(std::string_view input, Limits... limits) {
  google::protobuf::io::CodedInputStream stream(reinterpret_cast<const std::uint8_t*>(input.data()),
                                                static_cast<int>(input.size()));
  stream.SetRecursionLimit(kv::api::kMessageDepthMax);
  Request request;
  if (!request.ParseFromCodedStream(&stream) || !stream.ConsumedEntireMessage()) return;
  if (kv::api::validate(request, limits...)) return;
  auto operation = kv::api::to_op(request);
  if constexpr (std::is_constructible_v<kv::Operation, decltype(operation)>) {
    const kv::Operation command = std::move(operation);
    const auto decoded = kv::decode_command(kv::encode_command(raft::NodeId(1), 2, command));
    RAFT_CHECK(decoded && decoded->operation == command);
  }
}

}  // namespace

/// Requests of the API in protobuf's binary format, up to the command for the log.
const Target kApiRequests{
    .name = "api_requests",
    .parse =
        [](std::string_view input) {
          parse_request<etcdserverpb::RangeRequest>(input);
          parse_request<etcdserverpb::PutRequest>(input);
          parse_request<etcdserverpb::DeleteRangeRequest>(input);
          parse_request<etcdserverpb::TxnRequest>(input, kTxnOpsMax);
        },
    .corpus =
        [] {
          etcdserverpb::RangeRequest range;
          range.set_key("a");
          range.set_range_end("b");
          range.set_limit(7);
          etcdserverpb::TxnRequest txn;
          auto& compare = *txn.add_compare();
          compare.set_key("c");
          compare.set_target(etcdserverpb::Compare::MOD);
          compare.set_mod_revision(5);
          auto& put = *txn.add_success()->mutable_request_put();
          put.set_key("key");
          put.set_value("value");
          *txn.add_failure()->mutable_request_range() = range;
          etcdserverpb::TxnRequest nested;
          *nested.add_success()->mutable_request_txn() = txn;
          nested.add_failure()->mutable_request_delete_range()->set_key("d");
          return std::vector<std::string>{range.SerializeAsString(), put.SerializeAsString(),
                                          txn.SerializeAsString(), nested.SerializeAsString()};
        },
};

}  // namespace fuzz
