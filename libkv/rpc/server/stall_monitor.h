// Applies the rule for slow clients (stall_rule.h) to the calls of an I/O thread.
#pragma once

#include <boost/intrusive/list.hpp>
#include <chrono>
#include <cstddef>

#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/server/client_memory.h"
#include "libkv/rpc/server/paced_call.h"

namespace kv::rpc {

/// Its timer runs only while calls hold something. Used on the event loop's thread only.
class StallMonitor {
 public:
  /// The arguments must outlive the monitor.
  StallMonitor(Loop& loop, ClientMemory& memory, SlowTasks& tasks, std::chrono::milliseconds patience)
      : loop_(loop), memory_(memory), tasks_(tasks), patience_(patience) {}

  /// Reviews `call` until it holds nothing or is unlinked. May be called repeatedly.
  void watch(PacedCall& call);
  /// The memory of a connection's responses has changed.
  void count_responses(std::size_t before, std::size_t after);

 private:
  void review();

  Loop& loop_;
  ClientMemory& memory_;
  SlowTasks& tasks_;
  const std::chrono::milliseconds patience_;
  boost::intrusive::list<PacedCall, boost::intrusive::constant_time_size<false>> calls_;
  CallbackTimer timer_{[this] { review(); }};
  std::size_t response_bytes_ = 0;
  struct {
    std::size_t responses = 0;
    std::size_t requests = 0;
    std::size_t holders = 0;
  } published_;  // this thread's part of memory_
};

}  // namespace kv::rpc
