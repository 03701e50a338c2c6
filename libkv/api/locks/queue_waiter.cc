// Serves Lock and Campaign, which wait in a queue until the caller's key is the oldest one, and Unlock
// (ETCD_API.md#locks-and-elections).
#include <charconv>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/caller.h"
#include "libkv/api/call/service_context.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/locks/recipe.h"
#include "libkv/machine/outcome.h"
#include "libkv/watch/watches.h"

namespace kv::api {
namespace {

/// The key that the owner of `lease` creates in the queue of `name`.
std::string queue_key(const std::string& name, std::int64_t lease) {
  char digits[17];  // a sign and up to 16 digits: clients format negative IDs like Go's %x does
  const auto written = std::to_chars(digits, digits + sizeof(digits), lease, 16);
  return (name + '/').append(digits, written.ptr);
}

/// A range with the newest of the keys that were created before `revision`. Each participant waits only for
/// its predecessor, so the deletion of a key wakes one participant, not all.
RangeOp range_of_predecessor(const std::string& name, std::int64_t revision) {
  RangeOp op = range_of_oldest(name);
  op.sort_order = SortOrder::kDescend;
  op.keys_only = true;
  op.max_create_revision = revision - 1;
  return op;
}

/// Returns the first key-value pair of one response in a transaction's result; null if there is none.
const KeyValue* first_kv(const TxnResult& result, std::size_t response) {
  if (response >= result.responses.size()) return nullptr;
  const auto* range = std::get_if<RangeResult>(&result.responses[response].value);
  return range == nullptr || range->kvs.empty() ? nullptr : range->kvs.data();
}

rpc::Status session_expired() {
  return {rpc::Code::kUnknown, "mutex: session is expired"};
}

/// The caller's entry in the queue.
struct QueueEntry {
  std::string key;
  std::int64_t lease = 0;
  std::int64_t revision = 0;  ///< create revision of the key
  std::int64_t joined_revision =
      0;  ///< revision of the store when the key was created, or found to exist already
};

struct WaitRequest {
  std::string name;
  std::int64_t lease = 0;  ///< 0: the server grants one
  /// The value of the key; it replaces the value of an existing key. Nothing: the key is created with an
  /// empty value, and an existing value is not changed.
  std::optional<std::string> value;
  /// Answers the call when the entry has become the first one, at `revision` of the store.
  std::function<void(const QueueEntry& entry, std::int64_t revision)> answer;
};

/// Does not poll: the waiter is woken when its predecessor's key or its own key is deleted. If the call ends
/// before that, the key is deleted. Used on the call's thread, except for the results of writes.
class QueueWaiter : public std::enable_shared_from_this<QueueWaiter> {
 public:
  QueueWaiter(RecipeContext context, rpc::CallPtr call, WaitRequest request)
      : context_(context), call_(std::move(call)), request_(std::move(request)) {}

  /// Returns the function to call when the call has ended.
  std::function<void()> start() {
    with_caller(context_, call_, [this, self = shared_from_this()](Caller caller) {
      caller_ = std::move(caller);
      with_lease(context_, call_, caller_, request_.lease,
                 [self](std::int64_t lease) { self->join_queue(lease); });
    });
    return [self = shared_from_this()] { self->on_done(); };
  }

 private:
  void on_done() {
    stream_.reset();
    {
      const std::lock_guard lock(mutex_);
      call_ended_ = true;
      if (acquired_ || entry_.revision == 0) return;
    }
    leave_queue(entry_);
  }

  void join_queue(std::int64_t lease) {
    const std::string key = queue_key(request_.name, lease);
    {
      const std::lock_guard lock(mutex_);
      entry_.key = key;
      entry_.lease = lease;
    }
    TxnOp txn =
        if_created_at(key, 0, {PutOp{.key = key, .value = request_.value.value_or(""), .lease = lease}});
    txn.success.push_back({range_of_oldest(request_.name)});
    txn.failure.push_back({RangeOp{.key = key, .range_end = {}}});
    txn.failure.push_back({range_of_oldest(request_.name)});
    recipe_write(context_, call_, caller_, std::move(txn),
                 [self = shared_from_this()](const Outcome& outcome) {
                   self->on_joined(std::get<TxnResult>(*outcome.result), outcome.revision);
                 });
  }

  void on_joined(const TxnResult& result, std::int64_t revision) {
    const KeyValue* const own = result.succeeded ? nullptr : first_kv(result, 0);
    const KeyValue* const oldest = first_kv(result, 1);
    std::unique_lock lock(mutex_);
    entry_.joined_revision = revision;
    entry_.revision = own == nullptr ? revision : own->create_revision;
    const bool first = oldest == nullptr || oldest->create_revision == entry_.revision;
    const bool has_ended = call_ended_;
    lock.unlock();
    if (has_ended) return leave_queue(entry_);
    const bool other_value = own != nullptr && request_.value && own->value != *request_.value;
    call_->post_urgent([self = shared_from_this(), first, other_value] {
      if (other_value) return self->update_value(first);
      self->wait_unless_first(first);
    });
  }

  /// The key existed already, with another value.
  void update_value(bool first) {
    TxnOp txn = if_created_at(entry_.key, entry_.revision,
                              {PutOp{.key = entry_.key, .value = *request_.value, .lease = entry_.lease}});
    const auto next = [self = shared_from_this(), first](const Outcome& outcome) {
      if (!std::get<TxnResult>(*outcome.result).succeeded) return self->fail(session_expired());
      self->call_->post_urgent([self, first] { self->wait_unless_first(first); });
    };
    recipe_write(context_, call_, with_current_auth_revision(context_, caller_), std::move(txn), next);
  }

  void wait_unless_first(bool first) {
    if (first) return acquire(entry_.joined_revision);
    check_queue();
  }

  /// Returns whether our key still exists, with the same create revision. Otherwise the call fails.
  bool check_own_key(const ReadView& view) {
    const auto own = view.range({.key = entry_.key, .range_end = {}, .keys_only = true});
    if (own && !own->kvs.empty() && own->kvs.front().create_revision == entry_.revision) return true;
    fail(own ? session_expired() : status_of(own.error()));
    return false;
  }

  /// This member has applied the creation of our key, so its local view contains all older keys that still
  /// exist. No older key can be added later, so a linearizable read is not needed.
  void check_queue() {
    const ReadView view = context_.reads().local_view();
    if (!check_own_key(view)) return;
    const auto before = view.range(range_of_predecessor(request_.name, entry_.revision));
    if (!before) return fail(status_of(before.error()));
    if (before->kvs.empty()) return confirm_own_key();
    wait_for_predecessor(before->kvs.front().key, view.revision());
  }

  void wait_for_predecessor(const std::string& before, std::int64_t revision) {
    const auto wake = [weak = weak_from_this(), number = ++wait_number_](const auto&...) {
      if (const auto self = weak.lock()) self->on_woken(number);
    };
    stream_ = context_.watches().open(std::make_shared<RecipeSink>(call_, wake), {});
    for (const std::string& key : {before, entry_.key}) {
      if (!stream_->create({.key = key, .range_end = {}, .start_revision = revision + 1, .no_puts = true}))
        return fail(status_of(ServerError::kTooManyRequests));
    }
  }

  void on_woken(std::uint64_t number) {
    if (number != wait_number_ || stream_ == nullptr) return;
    stream_.reset();
    check_queue();
  }

  /// Our lease may have expired without this member having applied it yet. A linearizable read makes sure
  /// that our key still exists, and that the user has not lost the permission during the wait.
  void confirm_own_key() {
    context_.reads().read([self = shared_from_this()](const auto& view) {
      if (!view) return self->fail(status_of(view.error().error));
      self->call_->post_urgent([self, view = *view] {
        if (auto refusal = queue_access_error(self->context_, self->caller_, self->request_.name))
          return self->fail(std::move(*refusal));
        if (self->check_own_key(view)) self->acquire(view.revision());
      });
    });
  }

  void acquire(std::int64_t revision) {
    acquired_ = true;
    request_.answer(entry_, revision);
  }

  /// on_done() follows.
  void fail(rpc::Status status) { refuse(call_, recipe_error(std::move(status))); }

  void leave_queue(const QueueEntry& entry) {
    TxnOp txn = if_created_at(entry.key, entry.revision, {DeleteRangeOp{.key = entry.key, .range_end = {}}});
    write_for(context_, *call_, std::move(txn), [](const auto&) {},
              {.principal = with_current_auth_revision(context_, caller_)});
  }

  const RecipeContext context_;
  const rpc::CallPtr call_;
  const WaitRequest request_;
  Caller caller_;
  bool acquired_ = false;

  std::mutex mutex_;         // guards the next two members: a write may complete while the call ends
  QueueEntry entry_;         // revision 0: not in the queue yet
  bool call_ended_ = false;  // the call has ended

  std::unique_ptr<WatchStream> stream_;
  std::uint64_t wait_number_ = 0;  // number of waits so far; events of earlier waits are ignored
};

}  // namespace

std::function<void()> serve_until_end(RecipeContext context, const rpc::CallPtr& call,
                                      const v3lockpb::LockRequest& request) {
  const auto answer = [context, call](const QueueEntry& entry, std::int64_t revision) {
    auto response = response_at<v3lockpb::LockResponse>(context, revision);
    response.set_key(entry.key);
    reply(call, response);
  };
  WaitRequest wait{request.name(), request.lease(), std::nullopt, answer};
  return std::make_shared<QueueWaiter>(context, call, std::move(wait))->start();
}

std::function<void()> serve_until_end(RecipeContext context, const rpc::CallPtr& call,
                                      const v3electionpb::CampaignRequest& request) {
  const auto answer = [context, call, name = request.name()](const QueueEntry& entry, std::int64_t) {
    auto response = response_at<v3electionpb::CampaignResponse>(context, entry.joined_revision);
    auto& leader = *response.mutable_leader();
    leader.set_name(name);
    leader.set_key(entry.key);
    leader.set_rev(entry.revision);
    leader.set_lease(entry.lease);
    reply(call, response);
  };
  WaitRequest wait{request.name(), request.lease(), request.value(), answer};
  return std::make_shared<QueueWaiter>(context, call, std::move(wait))->start();
}

void serve(RecipeContext context, const rpc::CallPtr& call, v3lockpb::UnlockRequest& request) {
  if (request.key().empty()) return refuse(call, recipe_error(status_of(errors::kEmptyKey)));
  const auto answer = [context, call](const Outcome& outcome) {
    reply(call, response_at<v3lockpb::UnlockResponse>(context, outcome.revision));
  };
  with_caller(context, call, [context, call, key = request.key(), answer](const Caller& caller) {
    recipe_write(context, call, caller, DeleteRangeOp{.key = key, .range_end = {}}, answer);
  });
}

}  // namespace kv::api
