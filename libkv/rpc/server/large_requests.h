// Lets the large requests of an I/O thread take turns before they reach their handlers.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "libkv/rpc/limits.h"
#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/server/fair_queue.h"
#include "libkv/rpc/server/request_window.h"

namespace kv::rpc {

/// Large requests are mostly writes, and once they are in the log, all later requests wait behind them. So
/// only as many are under way as keep the disks and links busy, and the others wait here, where small ones
/// pass them. That costs some throughput, so none waits while there are no small ones. Used on the event
/// loop's thread only.
class LargeRequests {
 public:
  class Turn;
  struct Line;

 private:
  struct Waiting {
    std::weak_ptr<Turn> turn;
    std::shared_ptr<Line> line;  // may outlive its connection
  };

 public:
  /// The requests of one connection.
  struct Line {
    FairQueue<Waiting>::Flow flow;
  };

  /// The place of a request, which it gives up with the destructor.
  class Turn {
   public:
    Turn(LargeRequests& all, std::size_t bytes) : all_(all), bytes_(bytes) {}
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;
    ~Turn();

    [[nodiscard]] std::size_t bytes() const { return bytes_; }
    [[nodiscard]] bool has_begun() const { return round_.has_value(); }
    /// Only then does its duration say something about the disks and links.
    void on_success();

    Work start;  ///< must be set unless has_begun(); runs when it begins

   private:
    friend LargeRequests;

    LargeRequests& all_;
    const std::size_t bytes_;
    std::optional<std::uint64_t> round_;
    Loop::Clock::time_point began_;
    bool was_alone_ = false;
  };

  /// What all I/O threads of a server share.
  struct Totals {
    std::atomic<std::size_t> open = 0;
    std::atomic<std::size_t> open_bytes = 0;
    std::atomic<std::int64_t> last_small_period = 0;  ///< in which a small request has arrived
  };

  LargeRequests(Loop& loop, Totals& totals) : loop_(loop), totals_(totals) {}
  ~LargeRequests();

  /// Returns null for a small request. `line` is created if it is null.
  [[nodiscard]] std::shared_ptr<Turn> enter(std::shared_ptr<Line>& line, std::size_t bytes);

 private:
  [[nodiscard]] std::int64_t period() const;
  [[nodiscard]] bool has_room() const;
  void begin(Turn& turn);
  void start_waiting(bool all);

  Loop& loop_;
  Totals& totals_;
  FairQueue<Waiting> waiting_{kLargeRequestBytes};
  std::size_t open_ = 0;  // of this round
  std::size_t open_bytes_ = 0;
  std::uint64_t round_ = 0;  // a new one begins when the open requests are stuck
  RequestWindow window_;
  std::int64_t measured_period_ = 0;
  CallbackTimer stuck_timer_{[this] { start_waiting(true); }};
};

}  // namespace kv::rpc
