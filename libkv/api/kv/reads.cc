#include "libkv/api/kv/reads.h"

#include "libkv/mvcc/read/range_reader.h"

namespace kv::api {

bool read_from_memory(const ReadView& view, const RangeOp& op, const std::function<void()>& read) {
  if (!op.range_end.empty() || op.revision > 0) return false;
  const auto source = view.context();
  ValueCache::Handle record;  // the cache does not evict it before it is read
  if (const auto* entry = source.index.find(op.key); entry != nullptr && entry->deleted == 0) {
    record = source.records.cached(entry->revision());
    if (!record) return false;
  }
  read();
  return true;
}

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
