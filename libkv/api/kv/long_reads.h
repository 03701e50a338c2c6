// Runs reads of the whole history or state, one at a time, on a thread of their own, so that they do not
// delay other calls on the same connection.
#pragma once

#include "libkv/rpc/server.h"
#include "libraft/base/worker.h"

namespace kv::api {

/// The number of waiting reads is limited by that of open calls. add() is thread-safe.
class LongReads {
 public:
  /// A read must return soon after `stop` was requested, which happens when the server stops.
  using Read = std::function<void(const std::stop_token& stop)>;

  /// The read may be dropped if `call`, which may be null, is cancelled before its turn.
  void add(Read read, rpc::CallPtr call = nullptr) {
    worker_.add({std::move(read), [call = std::move(call)] { return call && call->cancelled(); }});
  }

 private:
  raft::Worker worker_{{.name = "long-reads", .has_low_priority = true}};
};

}  // namespace kv::api
