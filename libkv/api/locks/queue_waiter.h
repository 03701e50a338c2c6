// Waits in the queue of a lock or an election until the caller's key is the oldest one.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "libkv/api/call/caller.h"
#include "libkv/api/context.h"
#include "libkv/machine/outcome.h"
#include "libkv/watch/watches.h"

namespace kv::api {

struct WaitRequest {
  std::string name;
  std::int64_t lease = 0;  ///< 0: the server grants one
  /// The value of the key; it replaces the value of an existing key. Nothing: the key is created with an
  /// empty value, and an existing value is not changed.
  std::optional<std::string> value;
};

/// The caller's entry in the queue.
struct QueueEntry {
  std::string key;
  std::int64_t lease = 0;
  std::int64_t revision = 0;  ///< create revision of the key
  std::int64_t joined_revision =
      0;  ///< revision of the store when the key was created, or found to exist already
  std::int64_t acquired_revision = 0;  ///< revision of the store when the entry became the first one
};

/// Does not poll: the waiter is woken when its predecessor's key or its own key is deleted. If the call ends
/// before that, the key is deleted. Used on the call's thread, except for the results of writes.
class QueueWaiter : public std::enable_shared_from_this<QueueWaiter> {
 public:
  /// Answers the call when the caller holds the lock or is the leader.
  using OnAcquired = std::function<void(const QueueEntry& entry)>;

  QueueWaiter(const Context& context, rpc::CallPtr call, WaitRequest request, OnAcquired on_acquired);

  /// Starts to wait, with the permissions of `caller`.
  void start(Caller caller);
  /// Must be called when the call ends.
  void cancel();

 private:
  class Sink;

  void join_queue(std::int64_t lease);
  void on_joined(const TxnResult& result, std::int64_t revision);
  void update_value(bool first);
  void wait_unless_first(bool first);
  void check_queue();
  void wait_for_predecessor(const std::string& before, std::int64_t revision);
  void on_woken(std::uint64_t number);
  void confirm_own_key();
  void acquire(std::int64_t revision);
  void fail(rpc::Status status);
  void leave_queue(const QueueEntry& entry);
  void write(TxnOp txn, WriteDone done);

  const Context& context_;
  const rpc::CallPtr call_;
  const WaitRequest request_;
  const OnAcquired on_acquired_;
  Caller caller_;  // set by start()

  std::mutex mutex_;         // guards the next three members: a write may complete while the call ends
  QueueEntry entry_;         // revision 0: not in the queue yet
  bool call_ended_ = false;  // the call has ended
  bool acquired_ = false;

  std::unique_ptr<WatchStream> stream_;
  std::uint64_t wait_number_ = 0;  // number of waits so far; events of earlier waits are ignored
};

}  // namespace kv::api
