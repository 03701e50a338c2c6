// The work of the threads of a driver (driver.h), one batch at a time. The simulator calls it in virtual
// time.
#pragma once

#include <chrono>

#include "libraft/export.h"
#include "libraft/node/driver.h"
#include "libraft/node/replica.h"

namespace raft {

/// For a driver that was started without threads (DriverParts::has_threads). No function waits for input.
/// DriverParts::waiter is woken when there is input for step(). Thread: one.
class RAFT_EXPORT DriverStages {
 public:
  /// `driver` must outlive this object.
  explicit DriverStages(Driver& driver) : impl_(driver.impl_.get()) {}

  // The raft thread.
  [[nodiscard]] const Replica& replica() const;
  /// The time after which step() is due even without input.
  [[nodiscard]] std::chrono::nanoseconds time_to_next_step() const;
  void step();

  // The log thread, which calls these in turn.
  /// Takes all waiting reads and writes. Returns false if there are none; read_and_write() then stores the
  /// commit index.
  bool take_log_jobs();
  [[nodiscard]] bool has_taken_writes() const;
  void read_and_write();
  /// Tells the replica that the writes are durable.
  void report_writes();

  // The apply thread.
  [[nodiscard]] bool has_apply_items() const;
  /// Processes all waiting items, or does some background work if there are none.
  BackgroundWork apply();

  // The snapshot thread.
  [[nodiscard]] bool has_snapshot_jobs() const;
  void run_snapshot_jobs();

 private:
  Driver::Impl* impl_;
};

}  // namespace raft
