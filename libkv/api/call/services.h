// The functions that serve the methods, to which the table in methods.cc refers, and what they share.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "libkv/api/call/caller.h"
#include "libkv/api/call/service_context.h"
#include "libkv/api/proto/election.pb.h"
#include "libkv/api/proto/health.pb.h"
#include "libkv/api/proto/history.pb.h"
#include "libkv/api/proto/load.pb.h"
#include "libkv/api/proto/lock.pb.h"
#include "libkv/api/proto/rpc.pb.h"
#include "libkv/api/proto/sessions.pb.h"
#include "libkv/api/watch/shared_parts.h"
#include "libkv/rpc/server.h"
#include "libraft/base/worker.h"

namespace kv::api {

struct SnapshotCall {
  SnapshotContext context;
  rpc::CallPtr call;
  Caller caller;
  bool has_etcd_format = true;
};

/// Sends snapshots to clients (ETCD_API.md#snapshot). One thread reads and encodes all of them, so that a
/// backup does not delay other calls on the same connection. add() is thread-safe.
class SnapshotStreams {
 public:
  /// Sends the content and its checksum, and finishes the call. Slow clients
  /// do not delay the other snapshots that are being sent. The destructor aborts them.
  void add(SnapshotCall call);

 private:
  void run(const std::stop_token& stop);

  std::mutex mutex_;  // guards the next two members
  std::list<SnapshotCall> waiting_;
  bool is_running_ = false;
  raft::Worker thread_{{.name = "snapshot-save", .has_low_priority = true}};
};

/// What the calls of a server share. Exists until the server is destroyed.
struct SharedState {
  /// Runs reads of the whole history, one at a time, so that they do not delay other calls on the same
  /// connection. The number of waiting reads is limited by that of open calls.
  raft::Worker long_reads{{.name = "long-reads", .has_low_priority = true}};
  SnapshotStreams snapshots;
  /// Shared with renewals that wait for the leader, which may outlive the server.
  std::shared_ptr<std::atomic<std::size_t>> waiting_renewals = std::make_shared<std::atomic<std::size_t>>(0);
  /// Used by the thread of the watches, which may outlive the server too.
  std::shared_ptr<SharedParts> watch_parts = std::make_shared<SharedParts>();
};

/// Serves a request of a unary method: answers the call, now or later. May move from the request, which is
/// valid until the function returns. Each of the lines below declares a function serve() for one type of
/// request, and names the parts of the member that it needs.
template <class Needs, class Request>
using Serve = void(Needs context, const rpc::CallPtr& call, Request& request);

Serve<KeyContext, etcdserverpb::RangeRequest> serve;
Serve<KeyContext, etcdserverpb::PutRequest> serve;
Serve<KeyContext, etcdserverpb::DeleteRangeRequest> serve;
Serve<KeyContext, etcdserverpb::TxnRequest> serve;
Serve<KeyContext, etcdserverpb::CompactionRequest> serve;
Serve<LeaseContext, etcdserverpb::LeaseGrantRequest> serve;
Serve<LeaseContext, etcdserverpb::LeaseRevokeRequest> serve;
Serve<LeaseContext, etcdserverpb::LeaseLeasesRequest> serve;
Serve<ReadContext, kvd::RevisionAtRequest> serve;
Serve<AuthContext, etcdserverpb::AuthEnableRequest> serve;
Serve<AuthContext, etcdserverpb::AuthDisableRequest> serve;
Serve<AuthContext, etcdserverpb::AuthStatusRequest> serve;
Serve<AuthContext, etcdserverpb::AuthenticateRequest> serve;
Serve<AuthContext, etcdserverpb::AuthUserAddRequest> serve;
Serve<AuthContext, etcdserverpb::AuthUserGetRequest> serve;
Serve<AuthContext, etcdserverpb::AuthUserListRequest> serve;
Serve<AuthContext, etcdserverpb::AuthUserDeleteRequest> serve;
Serve<AuthContext, etcdserverpb::AuthUserChangePasswordRequest> serve;
Serve<AuthContext, etcdserverpb::AuthUserGrantRoleRequest> serve;
Serve<AuthContext, etcdserverpb::AuthUserRevokeRoleRequest> serve;
Serve<AuthContext, etcdserverpb::AuthRoleAddRequest> serve;
Serve<AuthContext, etcdserverpb::AuthRoleGetRequest> serve;
Serve<AuthContext, etcdserverpb::AuthRoleListRequest> serve;
Serve<AuthContext, etcdserverpb::AuthRoleDeleteRequest> serve;
Serve<AuthContext, etcdserverpb::AuthRoleGrantPermissionRequest> serve;
Serve<AuthContext, etcdserverpb::AuthRoleRevokePermissionRequest> serve;
Serve<RecipeContext, v3lockpb::UnlockRequest> serve;
Serve<RecipeContext, v3electionpb::LeaderRequest> serve;
Serve<ClusterContext, etcdserverpb::MemberAddRequest> serve;
Serve<ClusterContext, etcdserverpb::MemberRemoveRequest> serve;
Serve<ClusterContext, etcdserverpb::MemberUpdateRequest> serve;
Serve<ClusterContext, etcdserverpb::MemberListRequest> serve;
Serve<ClusterContext, etcdserverpb::MemberPromoteRequest> serve;
Serve<CallContext, grpc::health::v1::HealthCheckRequest> serve;
Serve<CallContext, grpc::health::v1::HealthListRequest> serve;

/// The same for methods that identify the caller (with_caller()) before they look at the request.
template <class Needs, class Request>
using ServeCaller = void(Needs context, const rpc::CallPtr& call, const Request& request,
                         const Caller& caller);

ServeCaller<LeaseContext, etcdserverpb::LeaseTimeToLiveRequest> serve;
ServeCaller<WriteContext, kvd::OpenSessionRequest> serve;
ServeCaller<CallContext, kvd::RecentLoadRequest> serve;
ServeCaller<RecipeContext, v3electionpb::ProclaimRequest> serve;
ServeCaller<RecipeContext, v3electionpb::ResignRequest> serve;
ServeCaller<MaintenanceContext, etcdserverpb::StatusRequest> serve;
ServeCaller<MaintenanceContext, etcdserverpb::MoveLeaderRequest> serve;
ServeCaller<MaintenanceContext, etcdserverpb::AlarmRequest> serve;
ServeCaller<MaintenanceContext, etcdserverpb::DefragmentRequest> serve;
ServeCaller<MaintenanceContext, etcdserverpb::DowngradeRequest> serve;

/// The same for methods that use the shared state, and for those with several responses.
template <class Needs, class Request>
using ServeWithState = void(Needs context, const rpc::CallPtr& call, Request& request, SharedState& state);

ServeWithState<MaintenanceContext, etcdserverpb::HashRequest> serve;
ServeWithState<MaintenanceContext, etcdserverpb::HashKVRequest> serve;
ServeWithState<SnapshotContext, etcdserverpb::SnapshotRequest> serve_stream;
ServeWithState<ReadContext, etcdserverpb::RangeRequest> serve_stream;
ServeWithState<CallContext, grpc::health::v1::HealthCheckRequest> serve_stream;

/// The same for methods that must be told when the call ends. The returned function is called then, on the
/// call's thread. Lock and Campaign are unary, but handled like streams, because only streams are notified
/// when the client goes away.
template <class Needs, class Request>
using ServeUntilEnd = std::function<void()>(Needs context, const rpc::CallPtr& call, const Request& request);

ServeUntilEnd<RecipeContext, v3lockpb::LockRequest> serve_until_end;
ServeUntilEnd<RecipeContext, v3electionpb::CampaignRequest> serve_until_end;
ServeUntilEnd<RecipeContext, v3electionpb::LeaderRequest> serve_until_end;

/// Creates the handler of a call that receives several requests.
template <class Needs>
using OpenCall = std::unique_ptr<rpc::StreamHandler>(Needs context, const rpc::CallPtr& call,
                                                     SharedState& state);

OpenCall<WatchContext> open_watch;
OpenCall<LeaseContext> open_keep_alive;

/// Lets a call share its handler with pending callbacks, which may outlive the call.
class SharedHandler final : public rpc::StreamHandler {
 public:
  explicit SharedHandler(std::shared_ptr<rpc::StreamHandler> handler) : handler_(std::move(handler)) {}

  void on_message(std::string_view message) override { handler_->on_message(message); }
  void on_half_close() override { handler_->on_half_close(); }
  void on_done() override { handler_->on_done(); }

 private:
  const std::shared_ptr<rpc::StreamHandler> handler_;
};

/// Reports a request of `bytes` to context.requests() when its call ends. A transaction counts for the keys
/// of its first operation.
void track_request(CallContext context, rpc::ServerCall& call, std::size_t bytes, std::string_view key,
                   std::string_view range_end);
void track_request(CallContext context, rpc::ServerCall& call, std::size_t bytes,
                   const etcdserverpb::TxnRequest& request);

/// Returns peer URLs in the given order, without surrounding whitespace. Returns nothing if there are none,
/// or if one is not of the form http://HOST:PORT or https://HOST:PORT (ETCD_API.md#cluster). Unlike etcd, kvd
/// does not support unix sockets between members.
std::optional<std::vector<std::string>> read_peer_urls(const std::vector<std::string>& texts);

/// Returns a random positive number of 63 bits, so that IDs do not collide in practice. Returns 0 if the
/// operating system provides no random numbers.
std::int64_t new_lease_id();

}  // namespace kv::api
