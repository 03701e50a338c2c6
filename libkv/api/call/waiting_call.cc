#include "libkv/api/call/waiting_call.h"

#include <utility>

#include "libkv/api/call/unary.h"

namespace kv::api {
namespace {

class WaitingCall final : public rpc::StreamHandler {
 public:
  WaitingCall(const Context& context, rpc::CallPtr call, ParseWaitRequest* parse, AnswerWaitRequest* answer)
      : context_(context), call_(std::move(call)), parse_(parse), answer_(answer) {}

  void on_message(std::string_view bytes) override {
    if (std::exchange(asked_, true)) {
      return refuse(call_, {rpc::Code::kInternal, "grpc: more than one request message"});
    }
    if (auto refusal = intercept(context_, *call_)) return refuse(call_, std::move(*refusal));
    WaitRequest request;
    if (!parse_(call_, bytes, request)) return;
    waiter_ = std::make_shared<QueueWaiter>(
        context_, call_, request,
        [&context = context_, call = call_, answer = answer_, request](const QueueEntry& entry) {
          answer(context, call, request, entry);
        });
    with_caller(context_, call_, [waiter = waiter_](Caller caller) { waiter->start(std::move(caller)); });
  }
  void on_half_close() override {
    if (!asked_) refuse(call_, {rpc::Code::kInternal, "grpc: no request message"});
  }
  void on_done() override {
    if (waiter_) waiter_->cancel();
  }

 private:
  const Context& context_;
  const rpc::CallPtr call_;
  ParseWaitRequest* const parse_;
  AnswerWaitRequest* const answer_;
  std::shared_ptr<QueueWaiter> waiter_;  // shared with its pending callbacks
  bool asked_ = false;
};

}  // namespace

std::unique_ptr<rpc::StreamHandler> open_waiting_call(const Context& context, const rpc::CallPtr& call,

                                                      ParseWaitRequest* parse, AnswerWaitRequest* answer) {
  return std::make_unique<WaitingCall>(context, call, parse, answer);
}

}  // namespace kv::api
