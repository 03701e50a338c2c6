// Runs the handlers of a program, on its executor or on a thread of the client.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "libkv/client/executor.h"
#include "libkv/client/settings.h"

namespace kv::client {

/// Calls a handler whenever there may be something for it. It has at most one task at the executor, so the
/// handler never runs twice at the same time, and what waits for it stays in the buffer of its source, which
/// has a limit. Thread-safe.
class Delivery : public std::enable_shared_from_this<Delivery> {
 public:
  enum class Next : std::uint8_t { kWait, kAgain, kEnd };
  using Post = std::function<void(std::function<void()>)>;

  /// `step` calls the handler at most once. `otherwise` takes the place of the default executor.
  Delivery(const Executor& executor, Post otherwise, std::function<Next()> step);
  [[nodiscard]] static bool is_default(const Executor& executor) { return !executor.post_; }

  void schedule();
  /// No step begins from now on. Waits for one that is running, unless it is the caller.
  void cancel();

 private:
  void run();
  void end_run();

  const Post post_;
  const std::function<Next()> step_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable returned_;
  std::shared_ptr<void> work_;  // keeps the executor running
  std::optional<std::thread::id> runner_;
  bool has_task_ = false;
  bool has_news_ = false;
  bool has_ended_ = false;
};

/// A thread that runs tasks in the order of their times. Thread-safe.
class TaskThread {
 public:
  /// Does nothing if the thread runs already.
  Result<void> start();
  /// Each watch and each lock has at most one task here, which limits their number.
  void post(std::function<void()> task, SteadyTime time = SteadyTime::clock::now());
  /// Drops the remaining tasks, and later ones.
  void stop();

 private:
  void run(const std::stop_token& stop);

  std::mutex mutex_;  // guards the members below
  std::condition_variable_any changed_;
  std::multimap<SteadyTime, std::function<void()>> tasks_;
  bool is_stopped_ = false;
  std::jthread thread_;
};

}  // namespace kv::client
