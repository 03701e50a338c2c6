#include "libkv/api/call/rerouting.h"

#include "libkv/api/call/errors.h"
#include "libkv/api/call/methods.h"
#include "libkv/api/proto/methods.pb.h"
#include "libkv/api/proto/rpc.pb.h"
#include "libkv/watch/watches.h"

namespace kv::api {
namespace {

/// Within this time, the Go client has logged in and reopened the stream of its leases.
constexpr std::chrono::milliseconds kReopeningTime{800};

/// Only etcd's Go client sends its version.
bool is_go_client(const rpc::Metadata& metadata) {
  return rpc::find(metadata, "client-api-version").has_value();
}

bool retries_elsewhere(const rpc::Metadata& metadata) {
  return is_go_client(metadata) || rpc::find(metadata, "kvd-retries") == "true";
}

Rerouting rerouting_of(const etcdserverpb::TxnRequest& txn) {
  bool is_serializable = true;
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const auto& op : *branch) {
      if (!op.has_request_range()) return Rerouting::kWrite;
      is_serializable = is_serializable && op.request_range().serializable();
    }
  }
  return is_serializable ? Rerouting::kStays : Rerouting::kRead;
}

/// What the table of methods says, unless the request shows that it needs less.
Rerouting rerouting_of(std::string_view path, std::string_view request) {
  const auto parse = [request](google::protobuf::Message& message) {
    return message.ParseFromArray(request.data(), static_cast<int>(request.size()));
  };
  if (etcdserverpb::TxnRequest txn; path == etcdserverpb::KV::Txn.path && parse(txn))
    return rerouting_of(txn);
  const bool is_range = path == etcdserverpb::KV::Range.path || path == etcdserverpb::KV::RangeStream.path;
  if (etcdserverpb::RangeRequest range; is_range && parse(range) && range.serializable())
    return Rerouting::kStays;
  return find_method(path)->rerouting;
}

}  // namespace

/// As with etcd, a new call that requires a leader fails an election timeout after the last heartbeat, and an
/// open stream some time later. The Go client reopens its streams as new calls. The login that precedes each
/// has the stream's metadata, and the client gives the stream up if it gets that error.
CallAttempt attempt_of(const rpc::ServerCall& call, std::size_t bytes) {
  using enum CallAttempt::Retries;
  CallAttempt attempt{.retries = kUntilServed, .deadline = call.deadline(), .bytes = bytes};
  int timeouts = 1;
  if (is_go_client(call.metadata())) {
    const Rerouting rerouting = find_method(call.path())->rerouting;
    attempt.retries = rerouting == Rerouting::kReadOnce ? kOnce : kHundred;
    if (rerouting == Rerouting::kResumed || (rerouting == Rerouting::kLogin && requires_leader(call))) {
      attempt.retries = kEndless;
      attempt.connection = std::hash<std::string_view>()(call.peer());
      timeouts = kLeaderlessTimeouts;
    }
  }
  if (requires_leader(call)) attempt.leaderless_timeouts = timeouts;
  return attempt;
}

ServingGate* gate_for(CallContext context, const rpc::ServerCall& call) {
  if (!retries_elsewhere(call.metadata())) return nullptr;
  const Method* const method = find_method(call.path());
  return method == nullptr || method->rerouting == Rerouting::kStays ? nullptr : context.state().gate();
}

/// The Go client's streams are refused with REFUSED_STREAM, and all other calls with the text of
/// kGoElsewhere.
///
/// That client takes its endpoints in turn, and with a password it logs in before each stream. If it reopened
/// the stream itself and had two endpoints, every login would go to the sound member, and every stream would
/// come back here. After REFUSED_STREAM, the gRPC library below the client repeats the stream without a
/// login, and so at the next endpoint. The client repeats other calls only if they get the text. The method
/// decides, because the server also handles some of those as streams.
///
/// If that repetition is the only one, it must not come here again just because it is this member's turn. The
/// library skips an endpoint while it replaces its connection.
///
/// The stream in which the client keeps its leases alive, which requires a leader, is not repeated by the
/// library. The client reopens it half a second later, after a login. So the connection takes no calls until
/// then: the new stream waits in the library, which passes it to another endpoint when the connection ends.
std::function<void()> answer_elsewhere(const rpc::CallPtr& call) {
  return [call] {
    const rpc::Status status = status_of(errors::kGoElsewhere);
    const CallAttempt::Retries retries = attempt_of(*call).retries;
    if (retries == CallAttempt::Retries::kOnce) call->retire_connection({});
    if (retries == CallAttempt::Retries::kEndless &&
        call->path() == etcdserverpb::Lease::LeaseKeepAlive.path && requires_leader(*call) &&
        rpc::find(call->metadata(), "token"))
      call->retire_connection(kReopeningTime);
    const bool is_stream =
        retries == CallAttempt::Retries::kOnce || retries == CallAttempt::Retries::kEndless;
    is_stream ? call->finish_for_retry(status) : call->finish(status);
  };
}

/// Calls with effects need admission whenever the member has an obstacle. Other calls normally begin at once,
/// and are sent elsewhere while they wait. That is too late in two cases, so these need admission too:
///   - The member has no state, has diverged or is a learner. The call would fail at once, without waiting.
///   - The member is ahead of its hung disk. The call might block on that disk, where the gate cannot end its
///     wait.
bool needs_admission(CallContext context, const rpc::ServerCall& call, std::string_view request) {
  const ServerState& state = context.state();
  const ServingGate* const gate = context.state().gate();
  if (gate == nullptr || gate->verdict().serves() || gate_for(context, call) == nullptr) return false;
  if (requires_leader(call) && !state.has_leader()) return false;  // it has waited already (election_gate.h)
  const Rerouting rerouting = rerouting_of(call.path(), request);
  const bool holds_reads = !state.has_state() || state.has_diverged() || state.is_learner() ||
                           gate->verdict().obstacle == Obstacle::kAheadOfHungDisk;
  return rerouting == Rerouting::kWrite || (rerouting != Rerouting::kStays && holds_reads);
}

void admit(CallContext context, const rpc::CallPtr& call, std::string_view request,
           std::function<void(std::string_view)> begin) {
  // Shared, because tasks are copied.
  auto run = [call, held = std::make_shared<const std::string>(request), begin = std::move(begin)] {
    if (!call->cancelled()) begin(*held);
  };
  context.state().gate()->admit(
      attempt_of(*call, request.size()), [call, run = std::move(run)] { call->post_urgent(run); },
      answer_elsewhere(call));
}

CallWait reroute_while_waiting(CallContext context, const rpc::CallPtr& call, ServingGate::Need need,
                               std::function<void()> send_elsewhere) {
  ServingGate* const gate = gate_for(context, *call);
  if (gate == nullptr) return nullptr;
  return gate->while_waiting(attempt_of(*call), need,
                             send_elsewhere ? std::move(send_elsewhere) : answer_elsewhere(call));
}

/// The Go client does so since a patch release of 3.4, but it does not report its patch release.
bool renews_token_for_streams(const rpc::ServerCall& call) {
  const auto version = rpc::find(call.metadata(), "client-api-version");
  return version != "3.3" && version != "3.4";
}

}  // namespace kv::api
