// The service kvd.Sessions, an extension of the etcd API.
#include <openssl/rand.h>

#include <cstring>

#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/kv/sessions.h"

namespace kv::api {
namespace {

void open_session(const Context& context, const rpc::CallPtr& call) {
  const ServerStatus status = context.server.status();
  // etcd returns the same code. Clients then send each write only once.
  if (status.command_version < kSessionsVersion) {
    return refuse(call,
                  {rpc::Code::kUnimplemented, "kvd: not every member of this cluster supports sessions"});
  }
  SessionId session{.opened_index = status.applied.value()};
  unsigned char random_bytes[sizeof(session.nonce)];
  if (RAND_bytes(random_bytes, sizeof(random_bytes)) != 1)
    return refuse(call, status_of(ServerError::kNoRandomNumbers));
  std::memcpy(&session.nonce, random_bytes, sizeof(random_bytes));
  kvd::OpenSessionResponse response;
  response.set_session(session_text(context.server.origin().cluster_id, session));
  reply(call, response);
}

}  // namespace

void serve(const Context& context, const rpc::CallPtr& call, kvd::OpenSessionRequest& /*request*/) {
  with_caller(context, call, [&context, call](const Caller&) { open_session(context, call); });
}

}  // namespace kv::api
