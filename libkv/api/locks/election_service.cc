// The service v3electionpb.Election (ETCD_API.md#locks-and-elections).
#include <memory>
#include <optional>
#include <utility>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/election_gate.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/call/waiting_call.h"
#include "libkv/api/kv/reads.h"
#include "libkv/api/locks/election_observer.h"
#include "libkv/api/locks/recipe.h"

namespace kv::api {
namespace {

using rpc::CallPtr;

rpc::Status not_leader() {
  return {rpc::Code::kUnknown, "election: not leader"};
}

rpc::Status no_leader() {
  return {rpc::Code::kUnknown, "election: no leader"};
}

/// Returns the error for a request whose leader key is missing; nothing if it is valid.
template <class Request>
std::optional<rpc::Status> leader_key_error(const Request& request) {
  if (!request.has_leader()) return rpc::Status{rpc::Code::kUnknown, "\"leader\" field must be provided"};
  if (request.leader().key().empty()) return empty_key_error();
  return std::nullopt;
}

bool read_campaign(const CallPtr& call, std::string_view bytes, WaitRequest& wait_request) {
  v3electionpb::CampaignRequest request;
  if (!parse(call, bytes, request)) return false;
  wait_request = {.name = std::move(*request.mutable_name()),
                  .lease = request.lease(),
                  .value = std::move(*request.mutable_value())};
  return true;
}

void answer_campaign(const Context& context, const CallPtr& call, const WaitRequest& request,
                     const QueueEntry& entry) {
  auto response = response_at<v3electionpb::CampaignResponse>(context, entry.joined_revision);
  auto& leader = *response.mutable_leader();
  leader.set_name(request.name);
  leader.set_key(entry.key);
  leader.set_rev(entry.revision);
  leader.set_lease(entry.lease);
  reply(call, response);
}

/// Executes `step` if the leader's key still has the given create revision. If it does not, the call fails
/// with `not_leader_error`, or succeeds without any change if there is none.
template <class Response>
void write_if_leader(const Context& context, const CallPtr& call, const Caller& caller,
                     const v3electionpb::LeaderKey& leader, Op step,
                     std::optional<rpc::Status> not_leader_error) {
  TxnOp txn;
  txn.compares.push_back(compare_create_revision(leader.key(), leader.rev()));
  txn.success.push_back(std::move(step));
  const auto answer = [&context, call, not_leader_error](const auto& outcome) {
    if (!outcome) return refuse(call, recipe_error(status_of(outcome.error().error)));
    if (!outcome->result) return refuse(call, recipe_error(status_of(outcome->result.error())));
    if (not_leader_error && !std::get<TxnResult>(*outcome->result).succeeded)
      return refuse(call, *not_leader_error);
    reply(call, response_at<Response>(context, outcome->revision));
  };
  write_for(context, *call, std::move(txn), answer, {.principal = caller});
}

/// With `only_if_small`, a large response waits for those that the client has not read.
void answer_leader(const Context& context, const CallPtr& call, const Caller& caller, const std::string& name,
                   bool only_if_small) {
  if (context.server.has_diverged()) return refuse(call, recipe_error(status_of(ServerError::kCorrupt)));
  const ReadView view = context.server.local_view();
  if (auto status = queue_access_error(context, caller, name)) return refuse(call, std::move(*status));
  const auto oldest = view.range(range_of_oldest(name));
  if (!oldest) return refuse(call, recipe_error(status_of(oldest.error())));
  if (oldest->kvs.empty()) return refuse(call, no_leader());
  const KeyValue& kv = oldest->kvs.front();
  if (only_if_small && kv.key.size() + kv.value.size() > kSmallRead.bytes)
    return call->post([&context, call, caller, name] { answer_leader(context, call, caller, name, false); });
  reply(call, leader_response({context.server.origin(), view.revision()}, to_message(kv)));
}

class ObserveCall final : public rpc::StreamHandler {
 public:
  ObserveCall(const Context& context, const CallPtr& call)
      : context_(context), call_(call), leader_watch_(end_without_leader(context, call)) {}

  void on_message(std::string_view bytes) override {
    if (observer_) return refuse(call_, {rpc::Code::kInternal, "grpc: more than one request message"});
    v3electionpb::LeaderRequest request;
    if (!parse(call_, bytes, request)) return;
    if (auto refusal = intercept(context_, *call_)) return refuse(call_, std::move(*refusal));
    observer_ = std::make_shared<ElectionObserver>(context_, call_, request.name());
    with_caller(context_, call_,
                [observer = observer_](Caller caller) { observer->begin(std::move(caller)); });
  }
  void on_half_close() override {}
  void on_done() override {
    if (observer_) observer_->cancel();
  }

 private:
  const Context& context_;
  const CallPtr call_;
  const LeaderWatch leader_watch_;
  std::shared_ptr<ElectionObserver> observer_;  // shared with its pending callbacks
};

}  // namespace

std::unique_ptr<rpc::StreamHandler> open_campaign(const Context& context, const CallPtr& call,
                                                  SharedState& /*state*/) {
  return open_waiting_call(context, call, read_campaign, answer_campaign);
}

std::unique_ptr<rpc::StreamHandler> open_observe(const Context& context, const CallPtr& call,
                                                 SharedState& /*state*/) {
  return std::make_unique<ObserveCall>(context, call);
}

void serve(const Context& context, const CallPtr& call, v3electionpb::ProclaimRequest& request) {
  with_caller(context, call, [&context, call, request](const Caller& caller) {
    if (auto fault = leader_key_error(request)) return refuse(call, std::move(*fault));
    const auto put = [&context, call, caller, request](std::int64_t lease) {
      const v3electionpb::LeaderKey& leader = request.leader();
      write_if_leader<v3electionpb::ProclaimResponse>(
          context, call, caller, leader,
          Op{PutOp{.key = leader.key(), .value = request.value(), .lease = lease}}, not_leader());
    };
    with_lease(context, call, caller, request.leader().lease(), put);
  });
}

void serve(const Context& context, const CallPtr& call, v3electionpb::ResignRequest& request) {
  with_caller(context, call, [&context, call, request](const Caller& caller) {
    if (auto fault = leader_key_error(request)) return refuse(call, std::move(*fault));
    const v3electionpb::LeaderKey& leader = request.leader();
    write_if_leader<v3electionpb::ResignResponse>(
        context, call, caller, leader, Op{DeleteRangeOp{.key = leader.key(), .range_end = {}}}, std::nullopt);
  });
}

void serve(const Context& context, const CallPtr& call, v3electionpb::LeaderRequest& request) {
  with_caller(context, call, [&context, call, name = request.name()](const Caller& caller) {
    context.server.read([&context, call, caller, name](const auto& view) {
      if (!view) return refuse(call, recipe_error(status_of(view.error().error)));
      call->post_urgent(
          [&context, call, caller, name] { answer_leader(context, call, caller, name, call->congested()); });
    });
  });
}

}  // namespace kv::api
