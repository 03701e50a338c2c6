#include "libkv/api/call/methods.h"

#include <google/protobuf/arena.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <type_traits>
#include <unordered_map>
#include <utility>

#include "libkv/api/call/election_gate.h"
#include "libkv/api/call/rerouting.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/metrics.h"
#include "libkv/api/proto/methods.pb.h"
#include "libraft/base/check.h"
#include "libraft/base/utf8.h"

namespace kv::api {
namespace {

using rpc::CallPtr;
using StatePtr = std::shared_ptr<SharedState>;

/// What precedes serve(). The order decides which of several errors a client sees.
enum class Steps : std::uint8_t {
  kDecodeAndCheck,
  kCheckAndDecode,
  kCheck,   ///< the request is ignored
  kDecode,  ///< without the checks of etcd's services
};

/// Decodes a request, makes the checks that are common to all methods, and calls `next(request)`.
template <Steps kSteps, class Request, class Next>
void prepare(const Context& context, const CallPtr& call, std::string_view bytes, LearnerPolicy learners,
             const Next& next, bool is_stream = false) {
  alignas(8) char block[2048];  // on the stack, so that small messages need no heap allocation
  google::protobuf::Arena arena(block, sizeof(block));
  auto& request = *Request::default_instance().New(&arena);
  constexpr bool kDecodesFirst = kSteps == Steps::kDecodeAndCheck || kSteps == Steps::kDecode;
  if (kDecodesFirst && !parse(call, bytes, request)) return;
  if constexpr (kSteps != Steps::kDecode) {
    if constexpr (std::is_same_v<Request, etcdserverpb::RangeRequest>) {
      if (learners == LearnerPolicy::kServeSerializable && !request.serializable())
        learners = LearnerPolicy::kRefuse;
    }
    if (auto refusal = intercept(context, *call, learners, is_stream))
      return refuse(call, std::move(*refusal));
  }
  if (kSteps == Steps::kCheckAndDecode && !parse(call, bytes, request)) return;
  if constexpr (std::is_same_v<Request, etcdserverpb::TxnRequest>) {
    track_request(context, *call, bytes.size(), request);
  } else if constexpr (std::is_same_v<Request, etcdserverpb::PutRequest>) {
    track_request(context, *call, bytes.size(), request.key(), {});
  } else if constexpr (std::is_same_v<Request, etcdserverpb::RangeRequest> ||
                       std::is_same_v<Request, etcdserverpb::DeleteRangeRequest>) {
    track_request(context, *call, bytes.size(), request.key(), request.range_end());
  }
  next(request);
}

template <class Request>
concept UsesState = requires(const Context& context, const CallPtr& call, Request& request,
                             SharedState& state) { serve(context, call, request, state); };
template <class Request>
concept UsesCaller = requires(const Context& context, const CallPtr& call, Request& request,
                              const Caller& caller) { serve(context, call, request, caller); };
template <class Request>
concept NeedsEnd = requires(const Context& context, const CallPtr& call, Request& request) {
  serve_until_end(context, call, request);
};

template <Steps kSteps, class Request>
void add_unary(const Method& method, rpc::Server& server, const Context& context, const StatePtr& state) {
  const auto handler = [&context, learners = method.learners, state](const CallPtr& call,
                                                                     std::string_view bytes) {
    prepare<kSteps, Request>(context, call, bytes, learners, [&](Request& request) {
      if constexpr (UsesState<Request>) {
        serve(context, call, request, *state);
      } else if constexpr (UsesCaller<Request>) {
        with_caller(context, call, [&context, call, request](const Caller& caller) {
          serve(context, call, request, caller);
        });
      } else {
        serve(context, call, request);
      }
    });
  };
  const auto after_admission = [&context, handler](const CallPtr& call, std::string_view bytes) {
    if (!needs_admission(context, *call, bytes)) return handler(call, bytes);
    admit(context, call, bytes, std::bind_front(handler, call));
  };
  server.add_unary(std::string(method.path), after_election(context, after_admission));
}

/// A streaming call with one request. Further requests end a call of serve_until_end(); others ignore them.
template <Steps kSteps, class Request>
class ServerStream final : public rpc::StreamHandler {
 public:
  ServerStream(const Context& context, CallPtr call, SharedState& state)
      : context_(context), state_(state), call_(std::move(call)) {}

  static std::unique_ptr<rpc::StreamHandler> open(const Context& context, const CallPtr& call,
                                                  SharedState& state) {
    return std::make_unique<ServerStream>(context, call, state);
  }

  void on_message(std::string_view bytes) override {
    if (on_end_) return refuse(call_, {rpc::Code::kInternal, "grpc: more than one request message"});
    if (std::exchange(asked_, true)) return;
    if (!needs_admission(context_, *call_, bytes)) return begin(bytes);
    admit(context_, call_, bytes, [weak = std::weak_ptr(self_)](std::string_view held) {
      if (const auto self = weak.lock()) (*self)->begin(held);
    });
  }
  void on_half_close() override {
    if (!asked_) refuse(call_, status_of(errors::kBadMessage));
  }
  void on_done() override {
    self_.reset();
    if (on_end_) on_end_();
  }

 private:
  void begin(std::string_view bytes) {
    const auto start = [this](Request& request) {
      if constexpr (NeedsEnd<Request>) {
        on_end_ = serve_until_end(context_, call_, request);
      } else {
        serve_stream(context_, call_, request, state_);
      }
    };
    const bool is_stream = definition_of(call_->path()).server_streaming();
    prepare<kSteps, Request>(context_, call_, bytes, find_method(call_->path())->learners, start, is_stream);
  }

  std::shared_ptr<ServerStream*> self_ =
      std::make_shared<ServerStream*>(this);  // the gate may outlive the call
  const Context& context_;
  SharedState& state_;
  const CallPtr call_;
  bool asked_ = false;
  std::function<void()> on_end_;
};

template <auto kOpen>
void add_stream(const Method& method, rpc::Server& server, const Context& context, const StatePtr& state) {
  server.add_stream(std::string(method.path),
                    streams_after_election(context, [&context, state](const CallPtr& call) {
                      return kOpen(context, call, *state);
                    }));
}

// The kinds of lines in the table. The types of the messages come from the .proto files.

/// One request and one response: serve().
template <Steps kSteps = Steps::kDecodeAndCheck, class Request, class Response>
constexpr Method unary(RpcMethod<Request, Response> name, Access access, Rerouting rerouting,
                       std::string_view route = {}, LearnerPolicy learners = LearnerPolicy::kRefuse) {
  return {name, access, rerouting, route, learners, add_unary<kSteps, Request>};
}

/// One request, and serve_stream() or serve_until_end().
template <Steps kSteps = Steps::kCheckAndDecode, class Request, class Response>
constexpr Method server_stream(RpcMethod<Request, Response> name, Access access, Rerouting rerouting,
                               std::string_view route = {}, LearnerPolicy learners = LearnerPolicy::kRefuse) {
  return {name, access, rerouting, route, learners, add_stream<ServerStream<kSteps, Request>::open>};
}

/// Calls are handled by the object that `kOpen` creates.
template <auto kOpen>
constexpr Method stream(std::string_view name, Access access, Rerouting rerouting,
                        std::string_view route = {}, LearnerPolicy learners = LearnerPolicy::kRefuse) {
  return {name, access, rerouting, route, learners, add_stream<kOpen>};
}

/// To add a method, define it in a .proto file, add a line here, and declare its function in services.h.
constexpr auto make_table() {
  using enum Access;
  using enum LearnerPolicy;
  using enum Rerouting;
  using enum Steps;
  return std::to_array<Method>({
      unary(etcdserverpb::KV::Range, kKeys, kRead, "/kv/range", kServeSerializable),
      unary(etcdserverpb::KV::Put, kKeys, kWrite, "/kv/put"),
      unary(etcdserverpb::KV::DeleteRange, kKeys, kWrite, "/kv/deleterange"),
      unary(etcdserverpb::KV::Txn, kKeys, kWrite, "/kv/txn"),
      unary(etcdserverpb::KV::Compact, kAdmin, kWrite, "/kv/compaction"),
      server_stream(etcdserverpb::KV::RangeStream, kKeys, kReadOnce),

      unary(etcdserverpb::Lease::LeaseGrant, kLease, kWrite, "/lease/grant"),
      unary(etcdserverpb::Lease::LeaseRevoke, kLease, kWrite, "/lease/revoke"),
      unary(etcdserverpb::Lease::LeaseTimeToLive, kLease, kRead, "/lease/timetolive"),
      unary(etcdserverpb::Lease::LeaseLeases, kLease, kRead, "/lease/leases"),
      stream<open_keep_alive>(etcdserverpb::Lease::LeaseKeepAlive, kLease, kResumed, "/lease/keepalive"),

      unary(kvd::Sessions::Open, kUser, kRead),
      unary(kvd::History::RevisionAt, kUser, kRead),
      unary(kvd::Load::Recent, kAdmin, kStays, {}, kServe),
      stream<open_watch>(etcdserverpb::Watch::Watch, kKeys, kResumed, "/watch"),

      // Only administrators may change users and roles. The state machine checks that when it applies the
      // command, because only then the caller's current roles are certain. Users may read their own entry and
      // the roles that they have.
      unary(etcdserverpb::Auth::AuthEnable, kPerRequest, kWrite, "/auth/enable"),
      unary(etcdserverpb::Auth::AuthDisable, kPerRequest, kWrite, "/auth/disable"),
      unary(etcdserverpb::Auth::AuthStatus, kEveryone, kRead, "/auth/status"),
      unary(etcdserverpb::Auth::Authenticate, kEveryone, kLogin, "/auth/authenticate"),
      unary(etcdserverpb::Auth::UserAdd, kPerRequest, kWrite, "/auth/user/add"),
      unary(etcdserverpb::Auth::UserGet, kPerRequest, kRead, "/auth/user/get"),
      unary(etcdserverpb::Auth::UserList, kPerRequest, kRead, "/auth/user/list"),
      unary(etcdserverpb::Auth::UserDelete, kPerRequest, kWrite, "/auth/user/delete"),
      unary(etcdserverpb::Auth::UserChangePassword, kPerRequest, kWrite, "/auth/user/changepw"),
      unary(etcdserverpb::Auth::UserGrantRole, kPerRequest, kWrite, "/auth/user/grant"),
      unary(etcdserverpb::Auth::UserRevokeRole, kPerRequest, kWrite, "/auth/user/revoke"),
      unary(etcdserverpb::Auth::RoleAdd, kPerRequest, kWrite, "/auth/role/add"),
      unary(etcdserverpb::Auth::RoleGet, kPerRequest, kRead, "/auth/role/get"),
      unary(etcdserverpb::Auth::RoleList, kPerRequest, kRead, "/auth/role/list"),
      unary(etcdserverpb::Auth::RoleDelete, kPerRequest, kWrite, "/auth/role/delete"),
      unary(etcdserverpb::Auth::RoleGrantPermission, kPerRequest, kWrite, "/auth/role/grant"),
      unary(etcdserverpb::Auth::RoleRevokePermission, kPerRequest, kWrite, "/auth/role/revoke"),

      server_stream(v3lockpb::Lock::Lock, kKeys, kWrite, "/lock/lock"),
      unary(v3lockpb::Lock::Unlock, kKeys, kWrite, "/lock/unlock"),
      server_stream(v3electionpb::Election::Campaign, kKeys, kWrite, "/election/campaign"),
      unary(v3electionpb::Election::Proclaim, kKeys, kWrite, "/election/proclaim"),
      unary(v3electionpb::Election::Resign, kKeys, kWrite, "/election/resign"),
      unary(v3electionpb::Election::Leader, kKeys, kRead, "/election/leader"),
      server_stream<kDecodeAndCheck>(v3electionpb::Election::Observe, kKeys, kStays, "/election/observe"),

      unary<kCheckAndDecode>(etcdserverpb::Cluster::MemberAdd, kAdmin, kWrite, "/cluster/member/add"),
      unary<kCheckAndDecode>(etcdserverpb::Cluster::MemberRemove, kAdmin, kWrite, "/cluster/member/remove"),
      unary<kCheckAndDecode>(etcdserverpb::Cluster::MemberUpdate, kAdmin, kWrite, "/cluster/member/update"),
      unary<kCheckAndDecode>(etcdserverpb::Cluster::MemberList, kUser, kRead, "/cluster/member/list"),
      unary<kCheckAndDecode>(etcdserverpb::Cluster::MemberPromote, kAdmin, kWrite, "/cluster/member/promote"),

      unary<kCheck>(etcdserverpb::Maintenance::Status, kUser, kStays, "/maintenance/status", kServe),
      unary<kCheckAndDecode>(etcdserverpb::Maintenance::MoveLeader, kAdmin, kStays,
                             "/maintenance/transfer-leadership"),
      // Every user may list alarms; only administrators may change them.
      unary<kCheckAndDecode>(etcdserverpb::Maintenance::Alarm, kPerRequest, kWrite, "/maintenance/alarm"),
      unary<kCheck>(etcdserverpb::Maintenance::Defragment, kAdmin, kStays, "/maintenance/defragment", kServe),
      unary<kCheckAndDecode>(etcdserverpb::Maintenance::Downgrade, kAdmin, kStays, "/maintenance/downgrade"),
      unary<kCheckAndDecode>(etcdserverpb::Maintenance::Hash, kAdmin, kStays, "/maintenance/hash", kServe),
      unary<kCheckAndDecode>(etcdserverpb::Maintenance::HashKV, kAdmin, kStays, "/maintenance/hashkv",
                             kServe),
      server_stream(etcdserverpb::Maintenance::Snapshot, kAdmin, kStays, "/maintenance/snapshot", kServe),

      unary<kDecode>(grpc::health::v1::Health::Check, kEveryone, kStays, {}, kServe),
      unary<kDecode>(grpc::health::v1::Health::List, kEveryone, kStays, {}, kServe),
      server_stream<kDecode>(grpc::health::v1::Health::Watch, kEveryone, kStays, {}, kServe),
  });
}

constexpr auto kMethods = make_table();
static_assert(kMethods.size() == kRpcMethodCount, "the table must have every method of the .proto files");

std::size_t depth_of(const etcdserverpb::TxnRequest& txn) {
  std::size_t below = 0;
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const auto& op : *branch)
      below = std::max(below, op.has_request_txn() ? depth_of(op.request_txn()) : 0);
  }
  return below + 1;
}

}  // namespace

std::span<const Method> methods() {
  return kMethods;
}

const Method* find_method(std::string_view path) {
  // Never destroyed, as the destructor of another static object may call an embedded member.
  static const auto* const by_path = [] {
    auto all = std::make_unique<std::unordered_map<std::string_view, const Method*>>();
    for (const Method& method : kMethods) all->emplace(method.path, &method);
    return all.release();
  }();
  const auto found = by_path->find(path);
  return found == by_path->end() ? nullptr : found->second;
}

Access required_access(std::string_view path) {
  const Method* const method = find_method(path);
  return method == nullptr ? Access::kAdmin : method->access;
}

/// Their reads go through answer_in_turn(), and their writes only wait in queues.
bool never_blocks(std::string_view path) {
  return path == etcdserverpb::KV::Range.path || path == etcdserverpb::KV::Put.path ||
         path == etcdserverpb::KV::DeleteRange.path || path == etcdserverpb::KV::Txn.path;
}

const google::protobuf::MethodDescriptor& definition_of(std::string_view path) {
  std::string name(path.substr(1));
  name[name.rfind('/')] = '.';
  const auto* const found = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
  RAFT_CHECK(found != nullptr);
  return *found;
}

void register_services(rpc::Server& server, const Context& context) {
  const auto state = std::make_shared<SharedState>();  // shared by the handlers of the methods
  for (const Method& method : kMethods) method.add(method, server, context, state);
}

std::optional<rpc::Status> intercept(CallContext context, const rpc::ServerCall& call, LearnerPolicy learners,
                                     bool is_stream) {
  if (!context.state().has_state())
    return status_of(RequestFailure{ServerError::kNoLeader, Stage::kQueued, std::string(kWaitsForState)});
  if (learners == LearnerPolicy::kRefuse && context.state().is_learner()) {
    rpc::Status refusal = status_of(errors::kNotSupportedForLearner);
    // Clients of a member that has just been repaired must try again, and not give up their watches.
    if (!context.stays_learner()) refusal.code = rpc::Code::kUnavailable;
    return refusal;
  }
  const rpc::Metadata& metadata = call.metadata();
  const auto version = rpc::find(metadata, "client-api-version");
  if (version && !raft::is_utf8(*version)) return status_of(errors::kInvalidClientVersion);
  if (Metrics* const metrics = context.metrics())
    is_stream ? metrics->count_stream_client(version.value_or(""))
              : metrics->count_client(version.value_or(""));
  if (requires_leader(call) && !context.state().has_leader()) return status_of(errors::kNoLeader);
  return std::nullopt;
}

std::optional<rpc::Status> intercept(CallContext context, const rpc::ServerCall& call) {
  return intercept(context, call, find_method(call.path())->learners,
                   definition_of(call.path()).server_streaming());
}

ApiError parse_error(const etcdserverpb::TxnRequest& partial) {
  return depth_of(partial) > kTxnDepthMax ? errors::kNestedTooDeeply : errors::kBadMessage;
}

}  // namespace kv::api
