// Runs the jobs of simulated processes in virtual time, one at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <vector>

#include "tests/sim/cluster/fiber.h"

namespace sim::backups {

/// In milliseconds; as a point in time, since 1970.
using Time = std::uint64_t;
inline constexpr Time kSecond = 1000;
inline constexpr Time kMinute = 60 * kSecond;
inline constexpr Time kHour = 60 * kMinute;
inline constexpr Time kDay = 24 * kHour;
inline constexpr Time kNever = std::numeric_limits<Time>::max();

class Scheduler {
 public:
  struct Task {
    const void* process = nullptr;
    Time wakes = 0;
    Task* waiter = nullptr;
    bool is_killed = false;
    bool has_ended = false;
    std::unique_ptr<Fiber> fiber;
  };

  [[nodiscard]] Time now() const { return now_; }
  std::shared_ptr<Task> start(const void* process, std::function<void()> work);
  /// Runs the next task until it waits. Returns false, at the time `limit`, if none is due before it.
  bool step(Time limit);
  /// Lets time pass in which no task runs.
  void skip(Time duration);
  /// The tasks unwind their stacks, and have no further effect.
  void kill(const void* process);

  // Only for tasks. Outside of them, no time passes.
  void sleep_until(Time end);
  /// Does not throw if the caller is killed meanwhile, so a destructor can use it.
  void await(Task& task, Time limit);
  void end_if_killed() const;

 private:
  struct Killed {};

  void resume(Task& task);

  Time now_ = 1'800'000'000'000;
  std::vector<std::shared_ptr<Task>> tasks_;  // in the order of their starts
  std::vector<std::unique_ptr<Fiber>> idle_;
  Task* running_ = nullptr;
};

}  // namespace sim::backups
