#include "libkv/api/call/election_gate.h"

#include <memory>
#include <string>
#include <utility>

#include "libkv/api/call/errors.h"
#include "libkv/api/call/rerouting.h"

namespace kv::api {
namespace {

bool lacks_required_leader(CallContext context, const rpc::ServerCall& call) {
  return !context.state().has_leader() && requires_leader(call);
}

/// Calls `go_on` when the call can begin, or is due for its error. The client may be sent elsewhere instead.
void await_leader(CallContext context, const rpc::CallPtr& call, std::size_t bytes,
                  const std::function<void()>& go_on) {
  ServingGate* const gate = gate_for(context, *call);
  if (gate == nullptr) return context.state().await_election(go_on);
  if (gate->verdict().serves()) gate->update();  // the leader was lost just now
  gate->admit(attempt_of(*call, bytes), go_on, answer_elsewhere(call));
}

/// Lets the messages of a stream wait until it is opened. Thread: that of the connection.
class HeldStream final : public rpc::StreamHandler {
 public:
  HeldStream(CallContext context, const rpc::CallPtr& call, const rpc::StreamFactory& factory)
      : call_(call), factory_(factory) {
    call->pause_requests(true);
    await_leader(context, call, 0, [call, weak = std::weak_ptr(self_)] {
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
  const std::function<void()> fail = [call] { call->finish(status_of(errors::kNoLeader)); };
  auto watch = std::make_shared<const std::function<void()>>(
      gate_for(context, *call) != nullptr ? answer_elsewhere(call) : fail);
  context.state().on_leader_lost(watch);
  if (!context.state().has_leader()) fail();
  return watch;
}

rpc::UnaryHandler after_election(CallContext context, rpc::UnaryHandler handler) {
  return [context, handler = std::move(handler)](const rpc::CallPtr& call, std::string_view request) {
    if (!lacks_required_leader(context, *call)) return handler(call, request);
    const auto held = std::make_shared<const std::string>(request);  // tasks are copied
    await_leader(context, call, request.size(), [&handler, call, held] {
      call->post_urgent([&handler, call, held] { handler(call, *held); });
    });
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
