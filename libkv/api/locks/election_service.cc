// The service v3electionpb.Election, except for Campaign (ETCD_API.md#locks-and-elections).
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "libkv/api/call/caller.h"
#include "libkv/api/call/election_gate.h"
#include "libkv/api/call/rerouting.h"
#include "libkv/api/call/service_context.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/kv/reads.h"
#include "libkv/api/locks/recipe.h"
#include "libkv/watch/watches.h"

namespace kv::api {
namespace {

using rpc::CallPtr;

mvccpb::KeyValue to_message(const KeyValue& kv) {
  mvccpb::KeyValue message;
  message.set_key(kv.key);
  message.set_value(kv.value);
  message.set_create_revision(kv.create_revision);
  message.set_mod_revision(kv.mod_revision);
  message.set_version(kv.version);
  message.set_lease(kv.lease);
  return message;
}

v3electionpb::LeaderResponse leader_response(RecipeContext context, std::int64_t revision,
                                             mvccpb::KeyValue kv) {
  auto response = response_at<v3electionpb::LeaderResponse>(context.state().origin_at(revision), revision);
  *response.mutable_kv() = std::move(kv);
  return response;
}

/// Returns the error for a request whose leader key is missing; nothing if it is valid.
template <class Request>
std::optional<rpc::Status> leader_key_error(const Request& request) {
  if (!request.has_leader()) return rpc::Status{rpc::Code::kUnknown, "\"leader\" field must be provided"};
  if (request.leader().key().empty()) return recipe_error(status_of(errors::kEmptyKey));
  return std::nullopt;
}

/// Executes `step` if the leader's key still has the given create revision. If it does not, the call fails
/// with `not_leader_error`, or succeeds without any change if there is none.
template <class Response>
void write_if_leader(RecipeContext context, const CallPtr& call, const Caller& caller,
                     const v3electionpb::LeaderKey& leader, Op step,
                     std::optional<rpc::Status> not_leader_error) {
  TxnOp txn = if_created_at(leader.key(), leader.rev(), std::move(step));
  const auto answer = [context, call, not_leader_error](const Outcome& outcome) {
    if (not_leader_error && !std::get<TxnResult>(*outcome.result).succeeded)
      return refuse(call, *not_leader_error);
    reply(call, response_at<Response>(context, outcome.revision));
  };
  recipe_write(context, call, caller, std::move(txn), answer);
}

/// With `only_if_small`, a large response waits for those that the client has not read.
void answer_leader(RecipeContext context, const CallPtr& call, const Caller& caller, const std::string& name,
                   bool only_if_small) {
  if (context.state().has_diverged()) return refuse(call, recipe_error(status_of(ServerError::kCorrupt)));
  const ReadView view = context.reads().local_view();
  if (auto status = queue_access_error(context, caller, name)) return refuse(call, std::move(*status));
  const auto oldest = view.range(range_of_oldest(name));
  if (!oldest) return refuse(call, recipe_error(status_of(oldest.error())));
  if (oldest->kvs.empty()) return refuse(call, {rpc::Code::kUnknown, "election: no leader"});
  const KeyValue& kv = oldest->kvs.front();
  if (only_if_small && kv.key.size() + kv.value.size() > kSmallRead.bytes)
    return call->post([context, call, caller, name] { answer_leader(context, call, caller, name, false); });
  reply(call, leader_response(context, view.revision(), to_message(kv)));
}

/// Sends a LeaderResponse with the current leader's key, and another one whenever its value or the leader
/// changes, until the call ends. Used on the call's thread only.
class ElectionObserver final : public std::enable_shared_from_this<ElectionObserver> {
 public:
  ElectionObserver(RecipeContext context, rpc::CallPtr call, std::string name)
      : context_(context), call_(std::move(call)), name_(std::move(name)) {}

  void start() { read_leader(); }
  void on_done() {
    stream_.reset();
    leader_watch_.reset();
  }

 private:
  /// Reads the current leader, and continues with a watch from that revision.
  void read_leader() {
    stream_.reset();
    context_.reads().read([self = shared_from_this()](const auto& view) {
      if (!view) return refuse(self->call_, recipe_error(status_of(view.error().error)));
      self->call_->post_urgent([self, view = *view] { self->admit_once(view); });
    });
  }

  /// Like a watch, the call outlives the token with which it began.
  void admit_once(const ReadView& view) {
    if (std::exchange(is_admitted_, true)) return on_leader_read(view);
    with_caller(context_, call_, [self = shared_from_this(), view](Caller caller) {
      self->caller_ = std::move(caller);
      self->on_leader_read(view);
    });
  }

  void on_leader_read(const ReadView& view) {
    if (auto status = queue_access_error(context_, caller_, name_)) return refuse(call_, std::move(*status));
    const auto oldest = view.range(range_of_oldest(name_));
    if (!oldest) return refuse(call_, recipe_error(status_of(oldest.error())));
    has_leader_ = !oldest->kvs.empty();
    if (!has_leader_) {
      RangeOp queue = range_of_oldest(name_);
      return watch({.key = std::move(queue.key),
                    .range_end = std::move(queue.range_end),
                    .start_revision = view.revision() + 1,
                    .no_deletes = true});
    }
    const KeyValue& kv = oldest->kvs.front();
    send_leader(to_message(kv), view.revision());
    watch({.key = kv.key, .range_end = {}, .start_revision = view.revision() + 1});
  }

  void watch(WatchRequest request) {
    const auto wake = [weak = weak_from_this(), number = ++watch_number_](const auto&... news) {
      if (const auto self = weak.lock()) self->on_events(number, news...);
    };
    stream_ = context_.watches().open(std::make_shared<RecipeSink>(call_, wake), {});
    if (!stream_->create(std::move(request))) {
      refuse(call_, recipe_error(status_of(ServerError::kTooManyRequests)));
    }
  }

  void on_events(std::uint64_t number, const std::vector<mvccpb::Event>& events, std::int64_t revision) {
    if (number != watch_number_ || stream_ == nullptr) return;
    if (events.empty()) return read_leader();  // the watch was lost
    // There was no leader before. Read again instead of using the event: the leader may have changed since.
    if (!has_leader_) return read_leader();
    if (auto status = queue_access_error(context_, caller_, name_)) return refuse(call_, std::move(*status));
    for (const auto& event : events) {
      if (event.type() == mvccpb::Event::DELETE) return read_leader();
      send_leader(event.kv(), revision);
    }
  }

  void send_leader(mvccpb::KeyValue kv, std::int64_t revision) {
    call_->send(leader_response(context_, revision, std::move(kv)).SerializeAsString());
  }

  const RecipeContext context_;
  const rpc::CallPtr call_;
  LeaderWatch leader_watch_ = end_without_leader(context_, call_);
  const std::string name_;
  Caller caller_;
  bool is_admitted_ = false;

  std::unique_ptr<WatchStream> stream_;
  bool has_leader_ = false;         // there is a leader, whose key is watched
  std::uint64_t watch_number_ = 0;  // number of watches so far; events of earlier watches are ignored
};

}  // namespace

std::function<void()> serve_until_end(RecipeContext context, const CallPtr& call,
                                      const v3electionpb::LeaderRequest& request) {
  const auto observer = std::make_shared<ElectionObserver>(context, call, request.name());
  observer->start();
  return [observer] { observer->on_done(); };
}

void serve(RecipeContext context, const CallPtr& call, const v3electionpb::ProclaimRequest& request,
           const Caller& caller) {
  if (auto fault = leader_key_error(request)) return refuse(call, std::move(*fault));
  const auto put = [context, call, caller, request](std::int64_t lease) {
    const v3electionpb::LeaderKey& leader = request.leader();
    write_if_leader<v3electionpb::ProclaimResponse>(
        context, call, caller, leader,
        Op{PutOp{.key = leader.key(), .value = request.value(), .lease = lease}},
        rpc::Status{rpc::Code::kUnknown, "election: not leader"});
  };
  with_lease(context, call, caller, request.leader().lease(), put);
}

void serve(RecipeContext context, const CallPtr& call, const v3electionpb::ResignRequest& request,
           const Caller& caller) {
  if (auto fault = leader_key_error(request)) return refuse(call, std::move(*fault));
  const v3electionpb::LeaderKey& leader = request.leader();
  write_if_leader<v3electionpb::ResignResponse>(
      context, call, caller, leader, Op{DeleteRangeOp{.key = leader.key(), .range_end = {}}}, std::nullopt);
}

void serve(RecipeContext context, const CallPtr& call, v3electionpb::LeaderRequest& request) {
  const auto answer = [context, call, name = request.name()](const Caller& caller) {
    answer_leader(context, call, caller, name, call->congested());
  };
  const auto when_current = [context, call, answer](const auto& view) {
    if (!view) return refuse(call, recipe_error(status_of(view.error().error)));
    call->post_urgent([context, call, answer] { with_caller(context, call, answer); });
  };
  context.reads().read(unless_rerouted(context, call, when_current));
}

}  // namespace kv::api
