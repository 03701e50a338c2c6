// Functions shared by the methods of etcdserverpb.Auth.
#pragma once

#include <expected>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/caller.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/context.h"
#include "libkv/api/kv/convert.h"
#include "libkv/auth/auth_table.h"

namespace kv::api {

/// Proposes a change of users or roles, or enables or disables authentication, and sends the response. The
/// state machine checks the caller's permission when it applies the command.
template <class Response>
void change_auth(const Context& context, const rpc::CallPtr& call, Operation operation) {
  with_caller(context, call, [&context, call, operation = std::move(operation)](Caller caller) mutable {
    const auto answer = [&context, call](const std::expected<Outcome, RequestFailure>& outcome) {
      if (!outcome) return refuse(call, status_of(outcome.error()));
      if (!outcome->result) return refuse(call, status_of(outcome->result.error()));
      Response response;
      fill_header(context.server.origin(), outcome->revision, *response.mutable_header());
      reply(call, response);
    };
    write_for(context, *call, std::move(operation), answer, {.session = {}, .principal = std::move(caller)});
  });
}

/// Calls `answer(view, table, caller)` on the call's thread after this member has applied every write that
/// was acknowledged before the request.
template <class Answer>
void read_auth(const Context& context, const rpc::CallPtr& call, Answer answer) {
  context.server.read([&context, call, answer](const std::expected<ReadView, RequestFailure>& view) {
    if (!view) return refuse(call, status_of(view.error()));
    call->post_urgent([&context, call, answer, view = *view] {
      with_caller(context, call, [&context, view, answer](const Caller& caller) {
        answer(view, *context.server.auth(), caller);
      });
    });
  });
}

}  // namespace kv::api
