// The methods of etcdserverpb.Auth that enable and disable authentication and issue tokens
// (ETCD_API.md#auth). The methods for users and roles are in auth_users.cc and auth_roles.cc.
#include "libkv/api/auth/auth_service.h"

#include <utility>

namespace kv::api {

void serve(const Context& context, const rpc::CallPtr& call, etcdserverpb::AuthEnableRequest&) {
  change_auth<etcdserverpb::AuthEnableResponse>(context, call, AuthEnableOp());
}

void serve(const Context& context, const rpc::CallPtr& call, etcdserverpb::AuthDisableRequest&) {
  change_auth<etcdserverpb::AuthDisableResponse>(context, call, AuthDisableOp());
}

void serve(const Context& context, const rpc::CallPtr& call, etcdserverpb::AuthStatusRequest&) {
  read_auth(context, call,
            [&context, call](const ReadView& view, const AuthTable& table, const Caller& /*anybody*/) {
              etcdserverpb::AuthStatusResponse response;
              fill_header(context.server.origin(), view.revision(), *response.mutable_header());
              response.set_enabled(table.enabled());
              response.set_authrevision(table.revision());
              reply(call, response);
            });
}

void serve(const Context& context, const rpc::CallPtr& call, etcdserverpb::AuthenticateRequest& request) {
  Credentials credentials{.user = std::move(*request.mutable_name()),
                          .password = std::move(*request.mutable_password()),
                          .client = std::string(call->peer()),
                          .is_abandoned = [call] { return call->cancelled(); },
                          .deadline = call->deadline()};
  context.server.authenticate(std::move(credentials),
                              [&context, call](const std::expected<std::string, AuthRefusal>& token) {
                                if (!token) return refuse(call, status_of(token.error()));
                                etcdserverpb::AuthenticateResponse response;
                                fill_header(context.server.origin(), context.server.local_view().revision(),
                                            *response.mutable_header());
                                response.set_token(*token);
                                reply(call, response);
                              });
}

}  // namespace kv::api
