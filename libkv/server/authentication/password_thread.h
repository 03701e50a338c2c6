// A thread that hashes and verifies passwords, because this is slow.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "libkv/server/server.h"

namespace raft {
class Worker;
}

namespace kv {

/// The maximum number of waiting passwords. After an outage, all clients of a member log in at once.
inline constexpr std::size_t kPasswordsMax = 8192;
/// Work that keeps much memory is only accepted while fewer wait.
inline constexpr std::size_t kLargePasswordsMax = 256;

/// Serves the sources of work in turn, so that one of them does not delay the others for long. Thread-safe.
class KV_EXPORT PasswordThread {
 public:
  struct Work {
    std::function<void()> run;  ///< called on the thread
    /// Called instead of `run`: with kStopped if the thread stops first, and with kTooManyRequests if too
    /// much work is waiting and other work is more urgent.
    std::function<void(ServerError)> dropped;
    std::string source = {};  ///< who has caused the work
    std::size_t delay = 0;    ///< how many turns of other sources it has to wait for
    /// If it returns true, the work is dropped with kTimeout when the queue is full. Must not block.
    std::function<bool()> is_abandoned = nullptr;
    bool is_large = false;
  };

  explicit PasswordThread(std::size_t waiting_max = kPasswordsMax);
  ~PasswordThread();
  PasswordThread(const PasswordThread&) = delete;
  PasswordThread& operator=(const PasswordThread&) = delete;

  /// Returns false, and calls neither function, if too much work is waiting or the thread has stopped.
  [[nodiscard]] bool add(Work work);
  /// Drops the waiting work and waits for the current one. Can be called repeatedly, but not on the thread
  /// itself.
  void stop();

 private:
  struct Waiting {
    Work work;
    std::size_t turn = 0;
  };

  void run();
  void drop_abandoned();
  [[nodiscard]] std::size_t turn_of(const Work& work) const;

  const std::size_t waiting_max_;
  std::mutex mutex_;             // guards the following members, except the worker
  std::deque<Waiting> waiting_;  // in the order of their turns
  std::size_t turn_ = 0;         // that of the work that was started last
  bool is_running_ = false;      // run() will find work that is added now
  bool stopping_ = false;
  const std::unique_ptr<raft::Worker> worker_;  // a pointer, because its header is not installed
};

}  // namespace kv
