// What locks and elections have in common (ETCD_API.md#locks-and-elections). Each participant creates a key
// NAME/LEASE that is attached to its lease. The participant with the oldest key holds the lock or is the
// leader; the others wait in the order of their keys. Clients that implement this themselves, like etcd's
// concurrency package, use the same keys.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "libkv/api/call/caller.h"
#include "libkv/api/call/service_context.h"
#include "libkv/api/proto/kv.pb.h"
#include "libkv/machine/command.h"
#include "libkv/mvcc/range.h"
#include "libkv/watch/watches.h"

namespace kv::api {

/// TTL in seconds of the lease that the server grants if the client provides none. It is not renewed.
inline constexpr std::int64_t kRecipeTtl = 60;

/// A range with the oldest key of the queue.
RangeOp range_of_oldest(const std::string& name);
/// A transaction that executes `step` if `key` has the create revision `revision`.
TxnOp if_created_at(const std::string& key, std::int64_t revision, Op step);

/// Returns the error if `caller` may not read the queue of `name` now. The call must have been admitted after
/// a linearizable read.
std::optional<rpc::Status> queue_access_error(RecipeContext context, const Caller& caller,
                                              const std::string& name);

/// etcd's lock and election services return all errors with the code Unknown, and with their usual texts.
rpc::Status recipe_error(rpc::Status status);

/// Writes, and calls `next` on another thread, or answers the call with the error.
void recipe_write(RecipeContext context, const rpc::CallPtr& call, const Caller& caller, Operation operation,
                  std::function<void(const Outcome&)> next);

using LeaseReady = std::function<void(std::int64_t lease)>;
/// Calls `ready(lease)`. If `lease` is 0, a new lease is granted first. If that fails, the call is answered
/// with the error. `ready` may run on another thread.
void with_lease(RecipeContext context, const rpc::CallPtr& call, const Caller& caller, std::int64_t lease,
                LeaseReady ready);

/// Runs `wake` on the call's thread when a watch has events, or without events when it is lost. Called on the
/// thread of all watches.
class RecipeSink final : public WatchSink {
 public:
  using Wake = std::function<void(const std::vector<mvccpb::Event>& events, std::int64_t revision)>;

  RecipeSink(rpc::CallPtr call, Wake wake) : call_(std::move(call)), wake_(std::move(wake)) {}

  void created(const WatchCreated& created) override {
    if (created.refused) wake({}, 0);
  }
  void events(const WatchEvents& events) override {
    std::vector<mvccpb::Event> copied;
    for (const Event* event : events.events)
      std::ignore = copied.emplace_back().ParseFromString(std::string(event->message(false)));
    wake(std::move(copied), events.revision);
  }
  void canceled(const WatchCanceled&) override { wake({}, 0); }
  void progress(std::int64_t, std::int64_t) override {}
  void ended(WatchEnd why) override {
    const auto error =
        why == WatchEnd::kStorageError ? status_of(ReadFault{}) : status_of(ServerError::kStopped);
    call_->finish(recipe_error(error));
  }
  [[nodiscard]] std::size_t queued_bytes() const override { return call_->queued_bytes(); }

 private:
  void wake(std::vector<mvccpb::Event> events, std::int64_t revision) const {
    call_->post_urgent(std::bind_front(wake_, std::move(events), revision));
  }

  const rpc::CallPtr call_;
  const Wake wake_;
};

}  // namespace kv::api
