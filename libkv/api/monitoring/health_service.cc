// gRPC's health checking service (ETCD_API.md#health-service). For the empty service name, the server reports
// SERVING once it has a state. For kServingService, it also reports whether it can serve at present.
#include <memory>
#include <optional>

#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/server/serving/gate.h"

namespace kv::api {
namespace {

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;

constexpr std::string_view kServingService = "kvd.Serving";

std::string answer(HealthCheckResponse::ServingStatus status) {
  HealthCheckResponse response;
  response.set_status(status);
  return response.SerializeAsString();
}

HealthCheckResponse::ServingStatus serving_status(CallContext context) {
  return context.state().has_state() ? HealthCheckResponse::SERVING : HealthCheckResponse::NOT_SERVING;
}

HealthCheckResponse::ServingStatus verdict_status(CallContext context) {
  const ServingGate* const gate = context.state().gate();
  const bool refuses = context.state().is_learner() || (gate != nullptr && gate->verdict().cannot_serve());
  return refuses ? HealthCheckResponse::NOT_SERVING : serving_status(context);
}

/// Sends the verdict, and then each change of it.
void follow_verdict(CallContext context, const rpc::CallPtr& call) {
  const auto sent = std::make_shared<std::optional<HealthCheckResponse::ServingStatus>>();
  const auto send_news = [context, weak = std::weak_ptr(call), sent] {
    const auto status = verdict_status(context);
    if (const auto open = weak.lock(); open && std::exchange(*sent, status) != status)
      open->send(answer(status));
  };
  const auto listener =
      std::make_shared<const std::function<void()>>([weak = std::weak_ptr(call), send_news] {
        if (const auto open = weak.lock()) open->post_urgent(send_news);
      });
  call->on_end = [listener](const rpc::ServerCall&, const rpc::CallEnd&) {};  // it lasts as long as the call
  if (ServingGate* const gate = context.state().gate()) gate->listen(listener);
  send_news();
}

}  // namespace

/// For the empty name, answers once and keeps the stream open: a server that has a state keeps it until it
/// ends. Without a state, the stream ends for either name, and the client asks again.
void serve_stream(CallContext context, const rpc::CallPtr& call, HealthCheckRequest& request,
                  SharedState& /*state*/) {
  const bool asks_for_verdict = request.service() == kServingService;
  const auto status = request.service().empty() || asks_for_verdict ? serving_status(context)
                                                                    : HealthCheckResponse::SERVICE_UNKNOWN;
  if (asks_for_verdict && status == HealthCheckResponse::SERVING) return follow_verdict(context, call);
  call->send(answer(status));
  if (status == HealthCheckResponse::NOT_SERVING)
    call->finish({rpc::Code::kUnavailable, std::string(kWaitsForState)});
}

void serve(CallContext context, const rpc::CallPtr& call, HealthCheckRequest& request) {
  if (request.service() == kServingService) return call->reply(answer(verdict_status(context)));
  if (!request.service().empty()) return refuse(call, {rpc::Code::kNotFound, "unknown service"});
  call->reply(answer(serving_status(context)));
}

void serve(CallContext context, const rpc::CallPtr& call, grpc::health::v1::HealthListRequest& /*request*/) {
  grpc::health::v1::HealthListResponse response;
  response.add_statuses()->mutable_value()->set_status(serving_status(context));
  reply(call, response);
}

}  // namespace kv::api
