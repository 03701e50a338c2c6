#include "libkv/api/kv/reads.h"

#include <string>

namespace kv::api {

void await_revision(ReadContext context, const rpc::CallPtr& call, std::int64_t revision,
                    std::function<void()> answer) {
  const std::string subject = std::to_string(revision);
  const auto catch_up = [context, call, subject, answer = std::move(answer)](std::string_view /*subject*/) {
    const ServingGate* const gate = context.state().gate();
    if (!context.state().has_leader() || (gate != nullptr && gate->verdict().cannot_serve())) return answer();
    const auto go_on = [call, answer](const auto& /*view*/) { call->post_urgent(answer); };
    context.reads().read(unless_rerouted(context, call, go_on, subject));
  };
  if (gate_for(context, *call) == nullptr) return catch_up(subject);
  admit(context, call, subject, catch_up);
}

}  // namespace kv::api
