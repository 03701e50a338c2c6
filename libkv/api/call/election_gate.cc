#include "libkv/api/call/election_gate.h"

#include <memory>
#include <string>
#include <utility>

#include "libkv/api/call/errors.h"

namespace kv::api {
namespace {

bool requires_leader(const rpc::ServerCall& call) {
  return rpc::find(call.metadata(), "hasleader") == "true";
}

bool lacks_required_leader(CallContext context, const rpc::ServerCall& call) {
  return !context.state().has_leader() && requires_leader(call);
}

/// Lets the messages of a stream wait until it is opened. Thread: that of the connection.
class HeldStream final : public rpc::StreamHandler {
 public:
  HeldStream(CallContext context, const rpc::CallPtr& call, const rpc::StreamFactory& factory)
      : call_(call), factory_(factory) {
    call->pause_requests(true);
    context.state().await_election([call, weak = std::weak_ptr(self_)] {
      call->post_urgent([weak] {
        if (const auto self = weak.lock()) (*self)->open();
      });
    });
  }

  void on_message(std::string_view message) override {
    open();
    handler_->on_message(message);
  }
  void on_half_close() override {
    is_half_closed_ = true;
    if (handler_) handler_->on_half_close();
  }
  void on_done() override {
    self_.reset();
    if (handler_) handler_->on_done();
  }

 private:
  void open() {
    if (handler_) return;
    call_->pause_requests(false);
    handler_ = factory_(call_);
    if (is_half_closed_) handler_->on_half_close();
  }

  const rpc::CallPtr call_;
  const rpc::StreamFactory& factory_;
  std::shared_ptr<HeldStream*> self_ = std::make_shared<HeldStream*>(this);  // the task may outlive the call
  std::unique_ptr<rpc::StreamHandler> handler_;
  bool is_half_closed_ = false;
};

}  // namespace

LeaderWatch end_without_leader(CallContext context, const rpc::CallPtr& call) {
  if (!requires_leader(*call)) return nullptr;
  auto watch =
      std::make_shared<const std::function<void()>>([call] { call->finish(status_of(errors::kNoLeader)); });
  context.state().on_leader_lost(watch);
  if (!context.state().has_leader()) (*watch)();
  return watch;
}

rpc::UnaryHandler after_election(CallContext context, rpc::UnaryHandler handler) {
  return [context, handler = std::move(handler)](const rpc::CallPtr& call, std::string_view request) {
    if (!lacks_required_leader(context, *call)) return handler(call, request);
    const auto held = std::make_shared<const std::string>(request);  // tasks are copied
    context.state().await_election(
        [&handler, call, held] { call->post_urgent([&handler, call, held] { handler(call, *held); }); });
  };
}

rpc::StreamFactory streams_after_election(CallContext context, rpc::StreamFactory factory) {
  return [context,
          factory = std::move(factory)](const rpc::CallPtr& call) -> std::unique_ptr<rpc::StreamHandler> {
    if (!lacks_required_leader(context, *call)) return factory(call);
    return std::make_unique<HeldStream>(context, call, factory);
  };
}

}  // namespace kv::api
