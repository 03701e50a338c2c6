#include "libkv/api/locks/queue_waiter.h"

#include <utility>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/locks/recipe.h"

namespace kv::api {
namespace {

/// Returns the first key-value pair of one response in a transaction's result; null if there is none.
const KeyValue* first_kv(const TxnResult& result, std::size_t response) {
  if (response >= result.responses.size()) return nullptr;
  const auto* range = std::get_if<RangeResult>(&result.responses[response].value);
  return range == nullptr || range->kvs.empty() ? nullptr : range->kvs.data();
}

rpc::Status session_expired() {
  return {rpc::Code::kUnknown, "mutex: session is expired"};
}

}  // namespace

/// Wakes the waiter when one of the watched keys is deleted. Called on the thread of all watches.
class QueueWaiter::Sink final : public WatchSink {
 public:
  Sink(std::weak_ptr<QueueWaiter> weak_waiter, rpc::CallPtr call, std::uint64_t number)
      : weak_waiter_(std::move(weak_waiter)), call_(std::move(call)), number_(number) {}

  void created(const WatchCreated& created) override {
    if (created.refused) wake();
  }
  void events(const WatchEvents&) override { wake(); }
  void canceled(const WatchCanceled&) override { wake(); }
  void progress(std::int64_t, std::int64_t) override {}
  void ended(WatchEnd why) override {
    const auto error =
        why == WatchEnd::kStorageError ? status_of(ReadFault{}) : status_of(ServerError::kStopped);
    refuse(call_, recipe_error(error));
  }
  [[nodiscard]] std::size_t queued_bytes() const override { return 0; }

 private:
  void wake() {
    call_->post_urgent([weak_waiter = weak_waiter_, number = number_] {
      if (const auto waiter = weak_waiter.lock()) waiter->on_woken(number);
    });
  }

  const std::weak_ptr<QueueWaiter> weak_waiter_;
  const rpc::CallPtr call_;
  const std::uint64_t number_;
};

QueueWaiter::QueueWaiter(const Context& context, rpc::CallPtr call, WaitRequest request,
                         OnAcquired on_acquired)
    : context_(context),
      call_(std::move(call)),
      request_(std::move(request)),
      on_acquired_(std::move(on_acquired)) {}

void QueueWaiter::start(Caller caller) {
  caller_ = std::move(caller);
  with_lease(context_, call_, caller_, request_.lease,
             [self = shared_from_this()](std::int64_t lease) { self->join_queue(lease); });
}

/// The caller may have waited for a long time, so the write uses the current auth revision.
void QueueWaiter::write(TxnOp txn, WriteDone done) {
  write_for(context_, *call_, std::move(txn), std::move(done),
            {.principal = with_current_auth_revision(context_, caller_)});
}

void QueueWaiter::join_queue(std::int64_t lease) {
  const std::string key = queue_key(request_.name, lease);
  {
    const std::lock_guard lock(mutex_);
    entry_.key = key;
    entry_.lease = lease;
  }
  TxnOp txn;
  txn.compares.push_back(compare_create_revision(key, 0));
  txn.success.push_back({PutOp{.key = key, .value = request_.value.value_or(""), .lease = lease}});
  txn.success.push_back({range_of_oldest(request_.name)});
  txn.failure.push_back({RangeOp{.key = key, .range_end = {}}});
  txn.failure.push_back({range_of_oldest(request_.name)});
  write(std::move(txn), [self = shared_from_this()](const auto& outcome) {
    if (!outcome) return self->fail(status_of(outcome.error().error));
    if (!outcome->result) return self->fail(status_of(outcome->result.error()));
    self->on_joined(std::get<TxnResult>(*outcome->result), outcome->revision);
  });
}

void QueueWaiter::on_joined(const TxnResult& result, std::int64_t revision) {
  const KeyValue* const own = result.succeeded ? nullptr : first_kv(result, 0);
  const KeyValue* const oldest = first_kv(result, 1);
  std::unique_lock lock(mutex_);
  entry_.joined_revision = revision;
  entry_.revision = own == nullptr ? revision : own->create_revision;
  const bool first = oldest == nullptr || oldest->create_revision == entry_.revision;
  if (call_ended_) {
    lock.unlock();
    return leave_queue(entry_);
  }
  lock.unlock();
  const bool other_value = own != nullptr && request_.value && own->value != *request_.value;
  call_->post_urgent([self = shared_from_this(), first, other_value] {
    if (other_value) return self->update_value(first);
    self->wait_unless_first(first);
  });
}

/// The key existed already, with another value.
void QueueWaiter::update_value(bool first) {
  TxnOp txn;
  txn.compares.push_back(compare_create_revision(entry_.key, entry_.revision));
  txn.success.push_back({PutOp{.key = entry_.key, .value = *request_.value, .lease = entry_.lease}});
  write(std::move(txn), [self = shared_from_this(), first](const auto& outcome) {
    if (!outcome) return self->fail(status_of(outcome.error().error));
    if (!outcome->result) return self->fail(status_of(outcome->result.error()));
    if (!std::get<TxnResult>(*outcome->result).succeeded) return self->fail(session_expired());
    self->call_->post_urgent([self, first] { self->wait_unless_first(first); });
  });
}

void QueueWaiter::wait_unless_first(bool first) {
  if (first) return acquire(entry_.joined_revision);
  check_queue();
}

/// This member has applied the creation of our key, so its local view contains all older keys that still
/// exist. No older key can be added later, so a linearizable read is not needed.
void QueueWaiter::check_queue() {
  const ReadView view = context_.server.local_view();
  const auto own = view.range(range_of_own_key(entry_.key, entry_.revision));
  if (!own) return fail(status_of(own.error()));
  if (own->kvs.empty()) return fail(session_expired());
  const auto before = view.range(range_of_predecessor(request_.name, entry_.revision));
  if (!before) return fail(status_of(before.error()));
  if (before->kvs.empty()) return confirm_own_key();
  wait_for_predecessor(before->kvs.front().key, view.revision());
}

void QueueWaiter::wait_for_predecessor(const std::string& before, std::int64_t revision) {
  stream_ =
      context_.server.watches().open(std::make_shared<Sink>(weak_from_this(), call_, ++wait_number_), {});
  bool watching = true;
  for (const std::string& key : {before, entry_.key}) {
    watching =
        watching &&
        stream_->create({.key = key, .range_end = {}, .start_revision = revision + 1, .no_puts = true});
  }
  if (!watching) fail(status_of(ServerError::kTooManyRequests));
}

void QueueWaiter::on_woken(std::uint64_t number) {
  if (number != wait_number_ || stream_ == nullptr) return;
  stream_.reset();
  check_queue();
}

/// Our lease may have expired without this member having applied it yet. A linearizable read makes sure that
/// our key still exists.
void QueueWaiter::confirm_own_key() {
  context_.server.read([self = shared_from_this()](const auto& view) {
    if (!view) return self->fail(status_of(view.error().error));
    self->call_->post_urgent([self, view = *view] {
      const auto own = view.range(range_of_own_key(self->entry_.key, self->entry_.revision));
      if (!own) return self->fail(status_of(own.error()));
      if (own->kvs.empty()) return self->fail(session_expired());
      self->acquire(view.revision());
    });
  });
}

void QueueWaiter::acquire(std::int64_t revision) {
  {
    const std::lock_guard lock(mutex_);
    acquired_ = true;
    entry_.acquired_revision = revision;
  }
  on_acquired_(entry_);
}

/// The call's handler calls cancel() afterwards.
void QueueWaiter::fail(rpc::Status status) {
  refuse(call_, recipe_error(std::move(status)));
}

void QueueWaiter::cancel() {
  stream_.reset();
  {
    const std::lock_guard lock(mutex_);
    call_ended_ = true;
    if (acquired_ || entry_.revision == 0) return;
  }
  leave_queue(entry_);
}

void QueueWaiter::leave_queue(const QueueEntry& entry) {
  TxnOp txn;
  txn.compares.push_back(compare_create_revision(entry.key, entry.revision));
  txn.success.push_back({DeleteRangeOp{.key = entry.key, .range_end = {}}});
  write(std::move(txn), [](const auto&) {});
}

}  // namespace kv::api
