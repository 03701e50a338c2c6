#include "libkv/api/call/rerouting.h"

#include <algorithm>

#include "libkv/api/call/errors.h"
#include "libkv/api/call/methods.h"
#include "libkv/api/proto/methods.pb.h"
#include "libkv/api/proto/rpc.pb.h"

namespace kv::api {
namespace {

/// Only etcd's Go client sends its version.
bool is_go_client(const rpc::Metadata& metadata) {
  return rpc::find(metadata, "client-api-version").has_value();
}

bool retries_elsewhere(const rpc::Metadata& metadata) {
  return is_go_client(metadata) || rpc::find(metadata, "kvd-retries") == "true";
}

CallAttempt attempt_of(const rpc::ServerCall& call, std::string_view subject) {
  constexpr std::uint64_t kOddFactor = 0x9e3779b97f4a7c15;
  std::uint64_t digest = 0;
  for (const std::string_view part : {call.peer(), call.path(), subject})
    digest = (digest * kOddFactor) + std::hash<std::string_view>()(part);
  return {.digest = digest,
          .deadline = call.deadline(),
          .requires_leader = rpc::find(call.metadata(), "hasleader") == "true",
          .ends_at_timeout = find_method(call.path())->rerouting == Rerouting::kBeforeStart &&
                             !call.path().starts_with("/etcdserverpb.Lease/"),
          .bytes = subject.size()};
}

Rerouting rerouting_of(const etcdserverpb::TxnRequest& txn) {
  bool is_serializable = true;
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const auto& op : *branch) {
      if (!op.has_request_range()) return Rerouting::kBeforeStart;
      is_serializable = is_serializable && op.request_range().serializable();
    }
  }
  return is_serializable ? Rerouting::kNever : Rerouting::kWhileWaiting;
}

/// What the table of methods says, unless the request shows that it needs less.
Rerouting rerouting_of(std::string_view path, std::string_view request) {
  const auto parse = [request](google::protobuf::Message& message) {
    return message.ParseFromArray(request.data(), static_cast<int>(request.size()));
  };
  if (etcdserverpb::TxnRequest txn; path == etcdserverpb::KV::Txn.path && parse(txn))
    return rerouting_of(txn);
  if (etcdserverpb::RangeRequest range; path == etcdserverpb::KV::Range.path && parse(range))
    return range.serializable() ? Rerouting::kNever : Rerouting::kWhileWaiting;
  return find_method(path)->rerouting;
}

}  // namespace

ServingGate* gate_for(CallContext context, const rpc::ServerCall& call) {
  if (!retries_elsewhere(call.metadata())) return nullptr;
  const Method* const method = find_method(call.path());
  return method == nullptr || method->rerouting == Rerouting::kNever ? nullptr : context.state().gate();
}

/// The Go client's watches and lease renewals are refused with REFUSED_STREAM, and all other calls with the
/// text of kGoElsewhere.
///
/// That client takes its endpoints in turn, and with a password it logs in before each stream. If it reopened
/// the stream itself and had two endpoints, every login would go to the sound member, and every stream would
/// come back here. After REFUSED_STREAM, the gRPC library below the client repeats the stream without a
/// login, and so at the next endpoint. The client repeats other calls only if they get the text. The method
/// decides, because the server also handles some of those as streams.
std::function<void()> answer_elsewhere(const rpc::CallPtr& call) {
  return [call] {
    const rpc::Status status = status_of(errors::kGoElsewhere);
    const bool is_reopened = call->path() == etcdserverpb::Watch::Watch.path ||
                             call->path() == etcdserverpb::Lease::LeaseKeepAlive.path;
    if (is_reopened && is_go_client(call->metadata())) return call->finish_for_retry(status);
    call->finish(status);
  };
}

/// Calls with effects need admission whenever the member has an obstacle. Other calls normally begin at once,
/// and are sent elsewhere while they wait. That is too late in three cases, so these need admission too:
///   - A watch. If it were created from an outdated state, it would resume elsewhere at an old revision.
///   - A read at a member that has no state, has diverged or is a learner. It would fail at once, without
///     waiting.
///   - A read at a member that is ahead of its hung disk. It might block on that disk, where the gate cannot
///     end its wait.
bool needs_admission(CallContext context, const rpc::ServerCall& call, std::string_view request) {
  const ServerState& state = context.state();
  const ServingGate* const gate = context.state().gate();
  if (gate == nullptr || gate->verdict().serves() || gate_for(context, call) == nullptr) return false;
  if (rpc::find(call.metadata(), "hasleader") == "true" && !state.has_leader()) return false;
  if (call.path() == etcdserverpb::Watch::Watch.path) return true;
  const Rerouting rerouting = rerouting_of(call.path(), request);
  const bool holds_reads = !state.has_state() || state.has_diverged() || state.is_learner() ||
                           gate->verdict().obstacle == Obstacle::kAheadOfHungDisk;
  return rerouting == Rerouting::kBeforeStart || (rerouting == Rerouting::kWhileWaiting && holds_reads);
}

void admit(CallContext context, const rpc::CallPtr& call, std::string_view request,
           std::function<void(std::string_view)> begin) {
  // Shared, because tasks are copied.
  auto run = [call, held = std::make_shared<const std::string>(request), begin = std::move(begin)] {
    if (!call->cancelled()) begin(*held);
  };
  context.state().gate()->admit(
      attempt_of(*call, request), [call, run = std::move(run)] { call->post_urgent(run); },
      answer_elsewhere(call));
}

CallWait reroute_while_waiting(CallContext context, const rpc::CallPtr& call, ServingGate::Need need,
                               std::string_view subject, std::function<void()> send_elsewhere) {
  ServingGate* const gate = gate_for(context, *call);
  if (gate == nullptr) return nullptr;
  return gate->while_waiting(attempt_of(*call, subject), need,
                             send_elsewhere ? std::move(send_elsewhere) : answer_elsewhere(call));
}

/// The Go client does so since a patch release of 3.4, but it does not report its patch release.
bool renews_token_for_streams(const rpc::ServerCall& call) {
  const auto version = rpc::find(call.metadata(), "client-api-version");
  return version != "3.3" && version != "3.4";
}

}  // namespace kv::api
