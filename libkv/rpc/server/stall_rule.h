// The rule for slow clients, for HTTP/1.1 and HTTP/2 and in both directions: a client that makes no progress
// loses what it holds only when the server needs it. No clock or socket is used here.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "libkv/rpc/limits.h"

namespace kv::rpc {

/// Measures for how long a client has transferred less than kProgressBytes.
class Progress {
 public:
  using Clock = std::chrono::steady_clock;

  void restart(Clock::time_point now) {
    since_ = now;
    bytes_ = 0;
  }
  void add(std::size_t bytes, Clock::time_point now) {
    bytes_ += bytes;
    if (bytes_ >= kProgressBytes) restart(now);
  }
  [[nodiscard]] Clock::duration stalled(Clock::time_point now) const { return now - since_; }

 private:
  Clock::time_point since_;
  std::size_t bytes_ = 0;
};

/// What the server holds for a call.
struct Holding {
  const void* connection = nullptr;  ///< only compared
  std::size_t response_bytes = 0;
  std::size_t request_bytes = 0;         ///< of a request that is incomplete
  Progress::Clock::duration stalled{0};  ///< 0 while the call waits for the server, and not for its client
  bool is_outdated = false;              ///< see ServerCall::hold_data()
  std::size_t unmade_bytes = 0;          ///< the rest of a response that has begun
  bool can_do_without = false;     ///< it lets go of outdated data by itself, so it only gets spare memory
  bool has_waiting_calls = false;  ///< its connection has calls that wait for memory

  [[nodiscard]] std::size_t bytes() const { return response_bytes + request_bytes; }
};

/// The state of the whole server.
struct MemoryUse {
  std::size_t bytes = 0;
  std::size_t bytes_max = 0;
  std::size_t holders = 0;  ///< connections that hold any of it
};

enum class Verdict : std::uint8_t {
  kKeep,
  kBuffer,  ///< make the rest of the response now, so that it no longer needs the outdated data
  kEndForMemory,
  kEndForData,
};

/// Returns a verdict for each of the calls of an I/O thread. `patience` is ServerOptions::slow_reader_time.
std::vector<Verdict> judge(std::span<const Holding> calls, MemoryUse memory,
                           Progress::Clock::duration patience);

/// What a client loses if its connection is closed to make room for another one. The least comes first.
struct Loss {
  enum class Kind : std::uint8_t {
    kUnused,   ///< it has never sent the headers of a request
    kIdle,     ///< HTTP/1.1 between two requests
    kStalled,  ///< all its calls wait for it
    kChannel,  ///< HTTP/2 without calls; applications keep their channels for ever
    kBusy,     ///< it is never closed
  };

  Kind kind = Kind::kBusy;
  Progress::Clock::duration stalled{0};

  bool operator<(const Loss& other) const {
    return kind != other.kind ? kind < other.kind : stalled > other.stalled;
  }
};

/// Chooses the connection that makes room for a new one.
class Displacement {
 public:
  /// Returns true if this connection is the best choice so far.
  bool consider(const Loss& loss, Progress::Clock::duration patience);
  /// False also while many new connections have sent nothing: such a flood only displaces its own.
  [[nodiscard]] bool has_choice() const;

 private:
  Loss least_;
  std::size_t connections_ = 0;
  std::size_t unused_ = 0;
};

}  // namespace kv::rpc
