// gRPC's health checking service. The server reports SERVING from its start on, and only knows the empty
// service name (ETCD_API.md#health-service).
#include "libkv/api/services.h"
#include "libkv/api/unary.h"

namespace kv::api {
namespace {

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;

std::string answer(HealthCheckResponse::ServingStatus status) {
  HealthCheckResponse response;
  response.set_status(status);
  return response.SerializeAsString();
}

/// Answers once and keeps the stream open: the status does not change while the server runs.
class HealthWatch final : public rpc::StreamHandler {
 public:
  explicit HealthWatch(rpc::CallPtr call) : call_(std::move(call)) {}

  void on_message(std::string_view bytes) override {
    HealthCheckRequest request;
    if (!parse(call_, bytes, request)) return;
    call_->send(answer(request.service().empty() ? HealthCheckResponse::SERVING
                                                 : HealthCheckResponse::SERVICE_UNKNOWN));
  }
  void on_half_close() override {}
  void on_done() override {}

 private:
  const rpc::CallPtr call_;
};

}  // namespace

std::unique_ptr<rpc::StreamHandler> open_health_watch(const Context& /*context*/, const rpc::CallPtr& call,
                                                      SharedState& /*state*/) {
  return std::make_unique<HealthWatch>(call);
}

void serve(const Context& /*context*/, const rpc::CallPtr& call, HealthCheckRequest& request) {
  if (!request.service().empty()) return refuse(call, {rpc::Code::kNotFound, "unknown service"});
  call->reply(answer(HealthCheckResponse::SERVING));
}

void serve(const Context& /*context*/, const rpc::CallPtr& call,
           grpc::health::v1::HealthListRequest& /*request*/) {
  grpc::health::v1::HealthListResponse response;
  response.add_statuses()->mutable_value()->set_status(HealthCheckResponse::SERVING);
  call->reply(response.SerializeAsString());
}

}  // namespace kv::api
