// The methods Hash and HashKV of etcdserverpb.Maintenance (ETCD_API.md#maintenance and #hashkv). They return
// the hash of this member's local state. Learners serve them too.
#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/kv/convert.h"

namespace kv::api {
namespace {

using etcdserverpb::HashKVResponse;
using etcdserverpb::HashResponse;

void answer(const HistoryHash& hash, HashKVResponse& response) {
  response.set_hash(hash.hash);
  response.set_compact_revision(hash.compacted);
  response.set_hash_revision(hash.revision);
}

/// etcd defines Hash as the hash of the whole backend, and leaves the details open. kvd returns the hash of
/// the whole history.
void answer(const HistoryHash& hash, HashResponse& response) {
  response.set_hash(hash.hash);
}

template <class Response>
void hash(const Context& context, const rpc::CallPtr& call, std::int64_t revision,
          const std::stop_token& stop) {
  const ReadView view = context.server.local_view();
  const auto hashed =
      view.hash(revision, [&call, &stop] { return stop.stop_requested() || call->cancelled(); });
  if (!hashed) return refuse(call, status_of(hashed.error()));
  if (!*hashed) return refuse(call, status_of(ServerError::kStopped));  // stopped, or the call was cancelled
  Response response;
  fill_header(context.server.origin(), view.revision(), *response.mutable_header());
  answer(**hashed, response);
  reply(call, response);
}

template <class Response>
void answer_later(const Context& context, const rpc::CallPtr& call, std::int64_t revision, LongReads& reads) {
  const auto read = [&context, call, revision](const std::stop_token& stop) {
    hash<Response>(context, call, revision, stop);
  };
  with_caller(context, call, [call, &reads, read](const Caller&) { reads.add(read, call); });
}

}  // namespace

void serve(const Context& context, const rpc::CallPtr& call, etcdserverpb::HashRequest& /*request*/,
           SharedState& state) {
  answer_later<HashResponse>(context, call, 0, state.long_reads);
}

void serve(const Context& context, const rpc::CallPtr& call, etcdserverpb::HashKVRequest& request,
           SharedState& state) {
  answer_later<HashKVResponse>(context, call, request.revision(), state.long_reads);
}

}  // namespace kv::api
