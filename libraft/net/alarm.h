// A timer whose time any thread can change. Changing one of Asio's would wake the thread that waits for it.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <chrono>
#include <cstdint>
#include <memory>

#include "libraft/base/result.h"

namespace raft {

/// Runs an empty handler in an event loop when its time has come. The loop must not run after its
/// destruction.
class Alarm {
 public:
  /// Requires open_event_loop(). Fails with kUnavailable.
  static Result<std::unique_ptr<Alarm>> open(boost::asio::io_context& io);
  explicit Alarm(boost::asio::io_context& io) : timer_(io) {}  ///< used by open()

  /// Replaces the earlier time. Thread: any.
  void set(std::chrono::steady_clock::time_point when) const;

 private:
  void await_expiry();

  boost::asio::posix::stream_descriptor timer_;  // a timerfd
  int descriptor_ = -1;                          // of timer_, which only the event loop may use
  std::uint64_t expiries_ = 0;
};

}  // namespace raft
