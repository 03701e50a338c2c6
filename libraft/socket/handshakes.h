// Threads for the TLS handshakes of incoming connections.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <string>

#include "libraft/base/result.h"
#include "libraft/base/worker.h"
#include "libraft/export.h"

namespace raft {

/// A TLS handshake takes as much CPU time as a hundred requests, and anybody can begin one. So the handshakes
/// of incoming connections run on threads of their own, with a low priority, and the addresses from which
/// they come take turns. A client that connects in a loop, or never finishes a handshake, thus delays neither
/// the connections that are being served nor the handshakes of others. The last step of a resumed handshake
/// costs less than the change of threads, so a Stream does it by itself. Thread-safe.
class RAFT_EXPORT Handshakes {
 public:
  using Step = std::function<void()>;

  /// While more than `unanswered_max` handshakes wait for the client, those that have waited longest are
  /// ended, first for the address with the most of them. `on_ended` is called with its source_of(), on any
  /// thread; it must not block.
  Handshakes(std::size_t threads, std::size_t unanswered_max,
             std::function<void(const std::string& source)> on_ended);
  ~Handshakes() { stop(); }

  /// See Worker::start().
  Result<void> start() { return worker_.start(); }
  /// Runs the first step of a handshake on one of the threads. `source` is the source_of() the client.
  void begin(const std::string& source, Step step) { add(source, std::move(step), false); }
  /// Runs a later step. They precede the first steps of other handshakes from the same source, because
  /// handshakes that have begun need memory.
  void resume(const std::string& source, Step step) { add(source, std::move(step), true); }

  /// The handshake on `socket` has begun, and waits for the client. Returns a ticket for answered(). To end
  /// the handshake, the socket is shut down.
  std::uint64_t await_answer(const std::string& source, int socket);
  /// The client has answered, or the socket is about to be closed.
  void answered(const std::string& source, std::uint64_t ticket);

  /// Drops the steps that have not run yet, and waits for the running ones.
  void stop();

 private:
  struct Source {
    std::deque<Step> steps;
    std::map<std::uint64_t, int> unanswered;  // the sockets by ticket, so the oldest is the first
  };
  using Sources = std::map<std::string, Source>;

  void add(const std::string& source, Step step, bool first);
  Step take_next();
  void forget_if_idle(Sources::iterator source);

  const std::size_t unanswered_max_;
  const std::function<void(const std::string&)> on_ended_;
  std::mutex mutex_;  // guards the members below
  Sources sources_;
  std::deque<std::string> turns_;  // the sources that have steps, each of them once
  std::size_t unanswered_ = 0;
  std::uint64_t last_ticket_ = 0;
  bool stopping_ = false;
  Worker worker_;
};

}  // namespace raft
