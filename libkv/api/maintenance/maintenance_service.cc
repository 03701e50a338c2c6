// The service etcdserverpb.Maintenance, except for Snapshot (ETCD_API.md#maintenance and #quota).
#include <algorithm>
#include <atomic>
#include <string_view>
#include <type_traits>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/rerouting.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/mvcc/read/history_hasher.h"
#include "libkv/server/serving/gate.h"

namespace kv::api {
namespace {

using etcdserverpb::AlarmRequest;
using etcdserverpb::AlarmResponse;
using etcdserverpb::HashKVResponse;
using etcdserverpb::HashResponse;

void add_alarm(const Alarm& alarm, AlarmResponse& response) {
  auto& added = *response.add_alarms();
  added.set_memberid(alarm.member.value());
  added.set_alarm(static_cast<etcdserverpb::AlarmType>(alarm.type));
}

/// Lists the alarms of all members, whichever member the request names, as etcd does.
void list_alarms(MaintenanceContext context, const rpc::CallPtr& call, etcdserverpb::AlarmType wanted,
                 const Caller& caller) {
  if (auto status = access_error(context, caller, Access::kUser)) return refuse(call, std::move(*status));
  const auto list = [context, call, wanted](std::expected<ReadView, RequestFailure> view) {
    if (!view) return refuse(call, status_of(view.error()));
    auto response = response_at<AlarmResponse>(context, view->revision());
    for (const Alarm& alarm : context.health().alarms()) {
      const bool listed = wanted == etcdserverpb::AlarmType::NONE || wanted == static_cast<int>(alarm.type);
      if (listed) add_alarm(alarm, response);
    }
    reply(call, response);
  };
  context.reads().read(unless_rerouted(context, call, list));
}

void defragment(MaintenanceContext context, const rpc::CallPtr& call, bool is_up_to_date) {
  context.maintenance().defragment([call, is_up_to_date](const raft::Result<std::string>& warning) {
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

/// See RunParts. If the system has no further thread, the calling one does all the work.
void run_on_two_threads(std::size_t count, const std::function<bool(std::size_t)>& work) {
  std::atomic<std::size_t> next = 0;
  const auto take_parts = [&](const std::stop_token& /*stop*/) {
    for (std::size_t part = next++; part < count; part = next++) {
      if (!work(part)) next = count;
    }
  };
  raft::Worker second({.name = "long-reads-2", .has_low_priority = true});
  second.add({.run = take_parts, .is_abandoned = {}});
  take_parts({});
}

/// Answers with the hash of this member's local state (ETCD_API.md#hashkv).
template <class Response>
void hash(MaintenanceContext context, const rpc::CallPtr& call, std::int64_t revision,
          const std::stop_token& stop) {
  const ReadView view = context.reads().local_view();
  const auto is_cancelled = [&call, &stop] { return stop.stop_requested() || call->cancelled(); };
  const auto hashed = hash_in_parts(view, revision, is_cancelled, run_on_two_threads);
  if (!hashed) return refuse(call, status_of(hashed.error()));
  if (!*hashed) return refuse(call, status_of(ServerError::kStopped));  // stopped, or the call was cancelled
  auto response = response_at<Response>(context.state().origin_at(view.revision()), view.revision());
  response.set_hash((*hashed)->hash);
  if constexpr (std::is_same_v<Response, HashKVResponse>) {
    response.set_compact_revision((*hashed)->compacted);
    response.set_hash_revision((*hashed)->revision);
  }
  reply(call, response);
}

template <class Response>
void hash_later(MaintenanceContext context, const rpc::CallPtr& call, std::int64_t revision,
                raft::Worker& reads) {
  const auto read = [context, call, revision](const std::stop_token& stop) {
    hash<Response>(context, call, revision, stop);
  };
  with_caller(context, call, [call, &reads, read](const Caller&) {
    if (!reads.start()) return call->finish({rpc::Code::kUnavailable, "the server has run out of threads"});
    reads.add({.run = read, .is_abandoned = [call] { return call->cancelled(); }});
  });
}

/// Whether the text has the form "3.5" or "3.5.0".
bool is_version(std::string_view text) {
  const auto dots = std::ranges::count(text, '.');
  const bool has_empty_part = text.starts_with('.') || text.ends_with('.') || text.contains("..");
  return (dots == 1 || dots == 2) && !has_empty_part &&
         text.find_first_not_of("0123456789.") == std::string_view::npos;
}

}  // namespace

void serve(MaintenanceContext context, const rpc::CallPtr& call, const etcdserverpb::StatusRequest&,
           const Caller&) {
  const ServerStatus now = context.state().status();
  const std::int64_t revision = context.reads().local_view().revision();
  auto response = response_at<etcdserverpb::StatusResponse>(context.state().origin_at(revision), revision);
  response.set_version(std::string(kEtcdVersion));
  response.set_storageversion(std::string(kClusterVersion));
  response.set_dbsize(static_cast<std::int64_t>(context.maintenance().bytes_on_disk()));
  response.set_dbsizeinuse(static_cast<std::int64_t>(context.maintenance().bytes_in_use()));
  response.set_dbsizequota(context.options().quota_bytes);
  response.set_leader(now.leader ? now.leader->value() : 0);
  response.set_raftindex(std::max(now.commit, now.applied).value());  // they come from two threads
  response.set_raftterm(response.header().raft_term());
  response.set_raftappliedindex(now.applied.value());
  response.set_islearner(now.learner);
  response.mutable_downgradeinfo()->set_enabled(context.maintenance().unconfirmed_upgrade().has_value());
  if (!now.leader) response.add_errors("etcdserver: no leader");
  if (const ServingGate* const gate = context.state().gate();
      gate != nullptr && gate->verdict() == kAheadOfHungDisk)
    response.add_errors("kvd: the disk hangs");
  for (const Alarm& alarm : context.health().alarms()) {
    response.add_errors("memberID:" + std::to_string(alarm.member.value()) +
                        " alarm:" + std::string(name_of(alarm.type)) + " ");
  }
  reply(call, response);
}

void serve(MaintenanceContext context, const rpc::CallPtr& call,
           const etcdserverpb::MoveLeaderRequest& request, const Caller&) {
  context.maintenance().move_leader(
      raft::NodeId(request.targetid()), [call](const std::expected<void, ServerError>& moved) {
        if (!moved) return refuse(call, status_of(moved.error()));
        reply(call, etcdserverpb::MoveLeaderResponse());  // etcd sends no header either
      });
}

void serve(MaintenanceContext context, const rpc::CallPtr& call, const AlarmRequest& request,
           const Caller& caller) {
  if (request.action() == AlarmRequest::GET) return list_alarms(context, call, request.alarm(), caller);
  if (auto status = access_error(context, caller, Access::kAdmin)) return refuse(call, std::move(*status));
  // Alarms of type NONE cannot be raised, and there are none to clear.
  if (request.alarm() != etcdserverpb::NOSPACE && request.alarm() != etcdserverpb::CORRUPT) {
    return reply(call, response_at<AlarmResponse>(context, context.reads().local_view().revision()));
  }
  const AlarmOp op{
      .deactivate = request.action() == AlarmRequest::DEACTIVATE,
      .alarm = {.member = raft::NodeId(request.memberid()), .type = static_cast<AlarmType>(request.alarm())}};
  const auto answer = on_success(call, [context, call](const Outcome& outcome) {
    auto response = response_at<AlarmResponse>(context, outcome.revision);
    const auto& result = std::get<AlarmResult>(*outcome.result);
    if (result.alarm) add_alarm(*result.alarm, response);
    reply(call, response);
  });
  write_for(context, *call, op, answer, client_write_options(context, caller));
}

/// The disk space of deleted data is released continuously. This method releases it at once, without blocking
/// other requests. The read makes it wait for a compaction that another member has already acknowledged.
void serve(MaintenanceContext context, const rpc::CallPtr& call, const etcdserverpb::DefragmentRequest&,
           const Caller&) {
  if (!context.state().has_leader()) return defragment(context, call, false);
  context.reads().read([context, call](const std::expected<ReadView, RequestFailure>& view) {
    defragment(context, call, view.has_value());
  });
}

/// etcd defines Hash as the hash of the whole backend, and leaves the details open. kvd returns the hash of
/// the whole history.
void serve(MaintenanceContext context, const rpc::CallPtr& call, etcdserverpb::HashRequest& /*request*/,
           SharedState& state) {
  hash_later<HashResponse>(context, call, 0, state.long_reads);
}

void serve(MaintenanceContext context, const rpc::CallPtr& call, etcdserverpb::HashKVRequest& request,
           SharedState& state) {
  hash_later<HashKVResponse>(context, call, request.revision(), state.long_reads);
}

/// After an upgrade, the cluster uses the commands of the previous version until the upgrade is confirmed
/// (libkv/server/membership/version_monitor.h). Until then, Status reports a downgrade as enabled, and the
/// action CANCEL confirms the upgrade. A confirmed upgrade cannot be undone, so ENABLE and VALIDATE refuse
/// every version.
void serve(MaintenanceContext context, const rpc::CallPtr& call,
           const etcdserverpb::DowngradeRequest& request, const Caller& caller) {
  if (request.action() != etcdserverpb::DowngradeRequest::CANCEL) {
    const bool readable = is_version(request.version());
    return refuse(call, status_of(readable ? errors::kDowngradeTarget : errors::kDowngradeFormat));
  }
  const auto confirmation = context.maintenance().unconfirmed_upgrade();
  if (!confirmation) return refuse(call, status_of(errors::kNoDowngrade));
  const auto answer = on_success(call, [context, call](const Outcome& outcome) {
    auto response = response_at<etcdserverpb::DowngradeResponse>(context, outcome.revision);
    response.set_version(std::string(kClusterVersion));
    reply(call, response);
  });
  write_for(context, *call, *confirmation, answer, client_write_options(context, caller));
}

}  // namespace kv::api
