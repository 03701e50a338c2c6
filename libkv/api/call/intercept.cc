#include <algorithm>

#include "libkv/api/call/unary.h"
#include "libkv/api/metrics.h"
#include "libraft/base/utf8.h"

namespace kv::api {
namespace {

std::size_t depth_of(const etcdserverpb::TxnRequest& txn) {
  std::size_t below = 0;
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const auto& op : *branch)
      below = std::max(below, op.has_request_txn() ? depth_of(op.request_txn()) : 0);
  }
  return below + 1;
}

}  // namespace

std::optional<rpc::Status> intercept(const Context& context, const rpc::ServerCall& call,
                                     LearnerPolicy learners, bool is_stream) {
  if (!context.server.has_state())
    return status_of(RequestFailure{ServerError::kNoLeader, Stage::kQueued, std::string(kWaitsForState)});
  if (learners == LearnerPolicy::kRefuse && context.server.is_learner())
    return status_of(ApiError::kNotSupportedForLearner);
  const rpc::Metadata& metadata = call.metadata();
  const auto version = rpc::find(metadata, "client-api-version");
  if (version && !raft::is_utf8(*version)) return status_of(ApiError::kInvalidClientVersion);
  if (Metrics* const metrics = context.metrics)
    is_stream ? metrics->count_stream_client(version.value_or(""))
              : metrics->count_client(version.value_or(""));
  const auto has_leader = rpc::find(metadata, "hasleader");
  if (has_leader == "true" && !context.server.has_leader()) return status_of(ApiError::kNoLeader);
  return std::nullopt;
}

std::optional<rpc::Status> intercept(const Context& context, const rpc::ServerCall& call) {
  return intercept(context, call, find_method(call.path())->learners,
                   definition_of(call.path()).server_streaming());
}

ApiError parse_error(const etcdserverpb::TxnRequest& partial) {
  return depth_of(partial) > kTxnDepthMax ? ApiError::kNestedTooDeeply : ApiError::kBadMessage;
}

}  // namespace kv::api
