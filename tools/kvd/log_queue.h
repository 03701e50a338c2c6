// Writes the log on a thread of its own, so that a full pipe, a slow journal or a hung disk stops no other.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

namespace tools::kvd {

/// Thread-safe. The thread inherits the signal mask of the one that constructs the queue.
class LogQueue {
 public:
  /// Lines beyond `bytes_max` are dropped. When there is room again, `report_dropped` is called with their
  /// number. Like the functions that write lines, it must own what it uses, because nobody joins the thread.
  LogQueue(std::size_t bytes_max, std::function<void(std::uint64_t lines)> report_dropped);
  ~LogQueue();  ///< calls flush()
  LogQueue(const LogQueue&) = delete;
  LogQueue& operator=(const LogQueue&) = delete;

  /// Queues a line of about `bytes`. Usually returns when it has been written, so that a crash does not lose
  /// it, but all callers together wait for at most 50 ms in a second, and not at all while the output hangs.
  void push(std::size_t bytes, std::function<void()> write);
  /// Waits until all lines are written, but at most for a second. Returns whether they are.
  bool flush();

 private:
  struct Shared;
  const std::shared_ptr<Shared> shared_;  // with the thread
};

}  // namespace tools::kvd
