// The methods Alarm and Defragment of etcdserverpb.Maintenance (ETCD_API.md#quota and #maintenance).
#include "libkv/api/audit_log.h"
#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/kv/convert.h"

namespace kv::api {
namespace {

using etcdserverpb::AlarmRequest;
using etcdserverpb::AlarmResponse;

void add_alarm(const Alarm& alarm, AlarmResponse& response) {
  auto& added = *response.add_alarms();
  added.set_memberid(alarm.member.value());
  added.set_alarm(static_cast<etcdserverpb::AlarmType>(alarm.type));
}

/// Lists the alarms of all members, whichever member the request names, as etcd does.
void list_alarms(const Context& context, const rpc::CallPtr& call, etcdserverpb::AlarmType wanted,
                 const Caller& caller) {
  if (auto status = access_error(context, caller, Access::kUser)) return refuse(call, std::move(*status));
  context.server.read([&context, call, wanted](std::expected<ReadView, RequestFailure> view) {
    if (!view) return refuse(call, status_of(view.error()));
    MessageArena arena;
    auto& response = arena.make<AlarmResponse>();
    fill_header(context.server.origin(), view->revision(), *response.mutable_header());
    for (const Alarm& alarm : context.server.alarms()) {
      const bool listed = wanted == etcdserverpb::AlarmType::NONE || wanted == static_cast<int>(alarm.type);
      if (listed) add_alarm(alarm, response);
    }
    reply(call, response);
  });
}

void change_alarm(const Context& context, const rpc::CallPtr& call, const AlarmOp& op, Caller caller) {
  const auto answer = [&context, call](const std::expected<Outcome, RequestFailure>& outcome) {
    if (!outcome) return refuse(call, status_of(outcome.error()));
    if (!outcome->result) return refuse(call, status_of(outcome->result.error()));
    MessageArena arena;
    auto& response = arena.make<AlarmResponse>();
    fill_header(context.server.origin(), outcome->revision, *response.mutable_header());
    const auto& result = std::get<AlarmResult>(*outcome->result);
    if (result.alarm) add_alarm(*result.alarm, response);
    reply(call, response);
  };
  write_for(context, *call, op, answer, client_write_options(context, std::move(caller)));
}

bool is_raisable(etcdserverpb::AlarmType type) {
  return type == etcdserverpb::AlarmType::NOSPACE || type == etcdserverpb::AlarmType::CORRUPT;
}

void serve_alarm(const Context& context, const rpc::CallPtr& call, const AlarmRequest& request,
                 Caller caller) {
  if (request.action() == AlarmRequest::GET) return list_alarms(context, call, request.alarm(), caller);
  if (auto status = access_error(context, caller, Access::kAdmin)) return refuse(call, std::move(*status));
  // Alarms of type NONE cannot be raised, and there are none to clear.
  if (!is_raisable(request.alarm())) {
    AlarmResponse nothing;
    fill_header(context.server.origin(), context.server.local_view().revision(), *nothing.mutable_header());
    return reply(call, nothing);
  }
  change_alarm(context, call,
               {.deactivate = request.action() == AlarmRequest::DEACTIVATE,
                .alarm = {.member = raft::NodeId(request.memberid()),
                          .type = static_cast<AlarmType>(request.alarm())}},
               std::move(caller));
}

void defragment(const Context& context, const rpc::CallPtr& call, bool is_up_to_date) {
  context.server.defragment([call, is_up_to_date](const raft::Result<std::string>& warning) {
    if (!warning) {
      const bool stops = warning.error().code == raft::ErrorCode::kCancelled;
      if (stops) return refuse(call, status_of(ServerError::kStopped));
      return refuse(call,
                    {rpc::Code::kFailedPrecondition, "kvd: not defragmented: " + warning.error().text()});
    }
    etcdserverpb::DefragmentResponse response;  // etcd sends no header either
    response.set_warning(is_up_to_date || !warning->empty()
                             ? *warning
                             : "no leader has confirmed that this member has applied the last compaction");
    reply(call, response);
  });
}

}  // namespace

void serve(const Context& context, const rpc::CallPtr& call, AlarmRequest& request) {
  with_caller(context, call, [&context, call, request](Caller caller) {
    serve_alarm(context, call, request, std::move(caller));
  });
}

/// The disk space of deleted data is released continuously. This method releases it at once, without blocking
/// other requests. The read makes it wait for a compaction that another member has already acknowledged.
void serve(const Context& context, const rpc::CallPtr& call, etcdserverpb::DefragmentRequest& /*request*/) {
  with_caller(context, call, [&context, call](const Caller&) {
    if (!context.server.has_leader()) return defragment(context, call, false);
    context.server.read([&context, call](const std::expected<ReadView, RequestFailure>& view) {
      defragment(context, call, view.has_value());
    });
  });
}

}  // namespace kv::api
