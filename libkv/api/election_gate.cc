#include "libkv/api/election_gate.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace kv::api {
namespace {

/// A stream that has sent more than this waits no longer.
constexpr std::size_t kHeldMessagesMax = 4096;
constexpr std::size_t kHeldBytesMax = 1U << 20U;

bool lacks_required_leader(const Context& context, const rpc::ServerCall& call) {
  return !context.server.has_leader() && rpc::find(call.metadata(), "hasleader") == "true";
}

/// Keeps the messages of a stream until it is opened. Thread: that of the connection.
class HeldStream final : public rpc::StreamHandler {
 public:
  HeldStream(const Context& context, const rpc::CallPtr& call, const rpc::StreamFactory& factory)
      : call_(call), factory_(factory) {
    context.server.await_election([call, weak = std::weak_ptr(self_)] {
      call->post([weak] {
        if (const auto self = weak.lock()) (*self)->open();
      });
    });
  }

  void on_message(std::string_view message) override {
    if (handler_) return handler_->on_message(message);
    held_.emplace_back(message);
    held_bytes_ += message.size();
    if (held_.size() >= kHeldMessagesMax || held_bytes_ >= kHeldBytesMax) open();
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
    handler_ = factory_(call_);
    for (const std::string& message : std::exchange(held_, {})) handler_->on_message(message);
    if (is_half_closed_) handler_->on_half_close();
  }

  const rpc::CallPtr call_;
  const rpc::StreamFactory& factory_;
  std::shared_ptr<HeldStream*> self_ = std::make_shared<HeldStream*>(this);  // the task may outlive the call
  std::unique_ptr<rpc::StreamHandler> handler_;
  std::vector<std::string> held_;
  std::size_t held_bytes_ = 0;
  bool is_half_closed_ = false;
};

}  // namespace

rpc::UnaryHandler after_election(const Context& context, rpc::UnaryHandler handler) {
  return [&context, handler = std::move(handler)](const rpc::CallPtr& call, std::string_view request) {
    if (!lacks_required_leader(context, *call)) return handler(call, request);
    const auto held = std::make_shared<const std::string>(request);  // tasks are copied
    context.server.await_election(
        [&handler, call, held] { call->post([&handler, call, held] { handler(call, *held); }); });
  };
}

rpc::StreamFactory streams_after_election(const Context& context, rpc::StreamFactory factory) {
  return [&context,
          factory = std::move(factory)](const rpc::CallPtr& call) -> std::unique_ptr<rpc::StreamHandler> {
    if (!lacks_required_leader(context, *call)) return factory(call);
    return std::make_unique<HeldStream>(context, call, factory);
  };
}

}  // namespace kv::api
