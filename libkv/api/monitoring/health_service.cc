// gRPC's health checking service. The server reports SERVING once it has a state, and only knows the empty
// service name (ETCD_API.md#health-service).
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"

namespace kv::api {
namespace {

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;

std::string answer(HealthCheckResponse::ServingStatus status) {
  HealthCheckResponse response;
  response.set_status(status);
  return response.SerializeAsString();
}

HealthCheckResponse::ServingStatus serving_status(CallContext context) {
  return context.state().has_state() ? HealthCheckResponse::SERVING : HealthCheckResponse::NOT_SERVING;
}

}  // namespace

/// Answers once and keeps the stream open: a server that serves does so until it ends. Otherwise the stream
/// ends, and the client asks again.
void serve_stream(CallContext context, const rpc::CallPtr& call, HealthCheckRequest& request,
                  SharedState& /*state*/) {
  const auto status =
      request.service().empty() ? serving_status(context) : HealthCheckResponse::SERVICE_UNKNOWN;
  call->send(answer(status));
  if (status == HealthCheckResponse::NOT_SERVING)
    call->finish({rpc::Code::kUnavailable, std::string(kWaitsForState)});
}

void serve(CallContext context, const rpc::CallPtr& call, HealthCheckRequest& request) {
  if (!request.service().empty()) return refuse(call, {rpc::Code::kNotFound, "unknown service"});
  call->reply(answer(serving_status(context)));
}

void serve(CallContext context, const rpc::CallPtr& call, grpc::health::v1::HealthListRequest& /*request*/) {
  grpc::health::v1::HealthListResponse response;
  response.add_statuses()->mutable_value()->set_status(serving_status(context));
  reply(call, response);
}

}  // namespace kv::api
