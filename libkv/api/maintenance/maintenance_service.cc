// The methods Status and MoveLeader of etcdserverpb.Maintenance (ETCD_API.md#maintenance).
#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/kv/convert.h"

namespace kv::api {
namespace {

void status(const Context& context, const rpc::CallPtr& call) {
  const ServerStatus now = context.server.status();
  MessageArena arena;
  auto& response = arena.make<etcdserverpb::StatusResponse>();
  fill_header(context.server.origin(), context.server.local_view().revision(), *response.mutable_header());
  response.set_version(std::string(kEtcdVersion));
  response.set_storageversion(std::string(kClusterVersion));
  response.set_dbsize(static_cast<std::int64_t>(context.server.bytes_on_disk()));
  response.set_dbsizeinuse(static_cast<std::int64_t>(context.server.bytes_in_use()));
  response.set_dbsizequota(context.options.quota_bytes);
  response.set_leader(now.leader ? now.leader->value() : 0);
  response.set_raftindex(now.commit.value());
  response.set_raftterm(now.term.value());
  response.set_raftappliedindex(now.applied.value());
  response.set_islearner(now.learner);
  response.mutable_downgradeinfo()->set_enabled(context.server.unconfirmed_upgrade().has_value());
  if (!now.leader) response.add_errors("etcdserver: no leader");
  for (const Alarm& alarm : context.server.alarms()) {
    response.add_errors("memberID:" + std::to_string(alarm.member.value()) +
                        " alarm:" + std::string(name_of(alarm.type)) + " ");
  }
  reply(call, response);
}

}  // namespace

void serve(const Context& context, const rpc::CallPtr& call, etcdserverpb::StatusRequest& /*request*/) {
  with_caller(context, call, [&context, call](const Caller&) { status(context, call); });
}

void serve(const Context& context, const rpc::CallPtr& call, etcdserverpb::MoveLeaderRequest& request) {
  with_caller(context, call, [&context, call, target = raft::NodeId(request.targetid())](const Caller&) {
    context.server.move_leader(target, [call](const std::expected<void, ServerError>& moved) {
      if (!moved) return refuse(call, status_of(moved.error()));
      reply(call, etcdserverpb::MoveLeaderResponse());  // etcd sends no header either
    });
  });
}

}  // namespace kv::api
