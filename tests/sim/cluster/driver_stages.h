// The work of the threads of a driver (libraft/replica/driver.h), one batch at a time.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <variant>
#include <vector>

#include "libraft/replica/driver_impl.h"

namespace raft {

/// For a driver that was started without threads (DriverParts::has_threads). No function waits for input.
/// DriverParts::waiter is woken when there is input for step(). Thread: one.
class DriverStages {
 public:
  /// `driver` must outlive this object.
  explicit DriverStages(Driver& driver) : impl_(driver.impl_.get()) {}

  // The raft thread.
  [[nodiscard]] const Replica& replica() const { return impl_->replica; }
  /// The time after which step() is due even without input.
  [[nodiscard]] std::chrono::nanoseconds time_to_next_step() const { return impl_->wait_limit(); }
  [[nodiscard]] std::uint64_t steps() const { return impl_->raft_steps; }
  void step() {
    if (ReplicaInput input; impl_->inbox->take(input, {})) impl_->step(input);
  }
  /// Whether the thread that has just added input would call step() itself.
  [[nodiscard]] bool meets_no_queue() const {
    return impl_->parts.shares_steps &&
           impl_->inbox->holds([this](const ReplicaInput& input) { return impl_->meets_no_queue(input); });
  }

  // The log thread, which calls these in turn.
  /// Takes all waiting reads and writes. Returns false if there are none; read_and_write() then stores the
  /// commit index.
  bool take_log_jobs() {
    impl_->log_jobs.pop_all_until(impl_->taken_jobs, {});
    return !impl_->taken_jobs.empty();
  }
  [[nodiscard]] bool has_taken_writes() const {
    return std::ranges::any_of(impl_->taken_jobs,
                               [](const LogJob& job) { return std::holds_alternative<Persist>(job); });
  }
  void read_and_write() { impl_->read_and_write(); }
  /// Tells the replica that the writes are durable.
  void report_writes() { impl_->report_writes(); }

  // The apply thread.
  [[nodiscard]] bool has_apply_items() const { return impl_->apply_items.size() > 0; }
  /// Processes all waiting items, or does some background work if there are none.
  BackgroundWork apply() {
    std::vector<ApplyItem> items;
    impl_->apply_items.pop_all_until(items, {});
    return impl_->apply(items);
  }

  // The snapshot thread.
  [[nodiscard]] bool has_snapshot_jobs() const { return impl_->snapshot_jobs.size() > 0; }
  void run_snapshot_jobs() {
    std::vector<StateJob> jobs;
    impl_->snapshot_jobs.pop_all_until(jobs, {});
    impl_->run_jobs(jobs);
  }

  // The write-behind thread.
  [[nodiscard]] bool has_waiting_writes() const {
    return impl_->write_behind != nullptr && impl_->write_behind->has_work();
  }
  void write_waiting() { impl_->write_waiting(); }

 private:
  Driver::Impl* impl_;
};

}  // namespace raft
