#include "libkv/api/kv/reads.h"

namespace kv::api {

void await_revision(ReadContext context, const rpc::CallPtr& call, std::function<void()> answer) {
  const auto catch_up = [context, call, answer = std::move(answer)](std::string_view /*request*/) {
    const ServingGate* const gate = context.state().gate();
    if (!context.state().has_leader() || (gate != nullptr && gate->verdict().cannot_serve())) return answer();
    const auto go_on = [call, answer](const auto& /*view*/) { call->post_urgent(answer); };
    context.reads().read(unless_rerouted(context, call, go_on));
  };
  if (gate_for(context, *call) == nullptr) return catch_up({});
  admit(context, call, {}, catch_up);
}

}  // namespace kv::api
