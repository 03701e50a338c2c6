// The service kvd.Load, an extension of the etcd API, and the source of its data.
#include "libkv/api/call/caller.h"
#include "libkv/api/call/request_log.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"

namespace kv::api {

void track_request(CallContext context, rpc::ServerCall& call, std::size_t bytes, std::string_view key,
                   std::string_view range_end) {
  if (context.requests() == nullptr) return;
  key = key.substr(0, RequestLog::kKeyBytesMax);
  std::string keys(key);
  keys += range_end.substr(0, RequestLog::kKeyBytesMax);
  call.on_end = [context, bytes, keys = std::move(keys), split = key.size()](const rpc::ServerCall& ended,
                                                                             const rpc::CallEnd& end) {
    if (!context.requests()->wants(end.took, bytes + end.response_bytes)) return;
    const auto caller = context.access().auth_enabled() ? identify_caller(context, ended) : std::nullopt;
    context.requests()->add({.client = std::string(ended.peer()),
                             .user = caller && *caller ? (*caller)->user : "",
                             .method = ended.path().substr(ended.path().rfind('/') + 1),
                             .key = std::string_view(keys).substr(0, split),
                             .range_end = std::string_view(keys).substr(split),
                             .request_bytes = bytes,
                             .response_bytes = end.response_bytes,
                             .took = end.took,
                             .outcome = rpc::name(end.code)},
                            RequestLog::Clock::now());
  };
}

void track_request(CallContext context, rpc::ServerCall& call, std::size_t bytes,
                   const etcdserverpb::TxnRequest& request) {
  const auto track = [&](const auto& part) {
    track_request(context, call, bytes, part.key(), part.range_end());
  };
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_range()) return track(op.request_range());
      if (op.has_request_delete_range()) return track(op.request_delete_range());
      if (op.has_request_put()) return track_request(context, call, bytes, op.request_put().key(), {});
    }
  }
  track(request.compare().empty() ? etcdserverpb::Compare::default_instance() : request.compare(0));
}

void serve(CallContext context, const rpc::CallPtr& call, const kvd::RecentLoadRequest&, const Caller&) {
  reply(call, context.requests() == nullptr ? kvd::RecentLoadResponse()
                                            : context.requests()->take_load(RequestLog::Clock::now()));
}

}  // namespace kv::api
