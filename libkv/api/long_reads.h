// Runs reads of the whole history or state, one at a time, on a thread of their own, so that they do not
// delay other calls on the same connection.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>

#include "libkv/rpc/server.h"

namespace kv::api {

/// The number of waiting reads is limited by that of open calls. add() is thread-safe.
class LongReads {
 public:
  /// A read must return soon after `stop` was requested, which happens when the server stops.
  using Read = std::function<void(const std::stop_token& stop)>;

  /// The read may be dropped if `call`, which may be null, is cancelled before its turn.
  void add(Read read, rpc::CallPtr call = nullptr);

 private:
  void run(const std::stop_token& stop);

  std::mutex mutex_;  // guards the members below
  std::condition_variable_any added_;
  std::deque<std::pair<Read, rpc::CallPtr>> waiting_;
  std::size_t next_sweep_ = 0;  // at this number of reads, those of cancelled calls are dropped
  std::jthread thread_;         // started by the first read; last, so that it is stopped first
};

}  // namespace kv::api
