// Watches the free space of the members, and admits requests by the disk budget (libraft/disk/budget.h).
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "libkv/machine/state_machine.h"
#include "libkv/server/member_context.h"
#include "libkv/server/space/idle_flag.h"
#include "libraft/base/queue.h"
#include "libraft/base/result.h"
#include "libraft/disk/disk_env.h"

namespace kv {

/// The space that the expiry of all leases needs. It belongs to the reserve, because no expiry is refused.
std::uint64_t needed_for_expiry(const KvStateMachine& machine);

/// Has a thread of its own, so that no long copy delays a measurement. Thread-safe.
class DiskMonitor {
 public:
  using Clock = std::chrono::steady_clock;
  using Measure = std::function<std::optional<raft::DiskSpace>()>;

  /// Does not own its arguments. `measure` may be null.
  DiskMonitor(Measure measure, std::chrono::milliseconds election_timeout, MemberContext& context,
              const KvStateMachine& machine);
  ~DiskMonitor() { stop(); }

  raft::Result<void> start();
  void stop();
  /// Measures the disk now.
  void check();

  /// Whether a client's request may be proposed. A large one counts against the free space until `done` is
  /// called or destroyed.
  [[nodiscard]] bool admit(const Operation& operation, WriteDone& done);
  /// Whether the disks of so many voters are nearly full that the others are not a majority. Clients must
  /// then add no data. Otherwise the members would stop one after the other, and nobody could delete
  /// anything.
  [[nodiscard]] bool disks_are_full() const { return disks_are_full_.load(std::memory_order_relaxed); }
  /// Of this member, in bytes, at the last check. UINT64_MAX if there is no known limit.
  [[nodiscard]] std::uint64_t free() const { return free_; }
  [[nodiscard]] std::uint64_t headroom() const { return headroom_; }
  /// How long the last check stays valid while this member writes little. The kernel does not report that a
  /// disk fills up, so this is the time that another program needs for it, but a few seconds at most.
  [[nodiscard]] std::chrono::milliseconds time_to_fill() const;

  /// Entries were applied. The fuller the disk is, the sooner this leads to a check.
  void on_applied();
  /// Another member has reported that its disk is nearly full.
  void on_report(raft::NodeId from);

 private:
  [[nodiscard]] std::chrono::milliseconds time_to_next_check();
  void request_check();
  void count_full_disks(bool is_own_full, Clock::time_point now);
  void warn_of_low_disk(const raft::DiskSpace& disk);

  const Measure measure_;
  const std::chrono::milliseconds report_lifetime_;
  MemberContext& context_;
  const KvStateMachine& machine_;
  std::atomic<bool> disks_are_full_ = false;
  std::atomic<bool> is_low_ = false;  // in space or inodes
  std::atomic<std::uint64_t> free_ = UINT64_MAX;
  std::atomic<std::uint64_t> headroom_ = UINT64_MAX;
  std::atomic<std::uint64_t> written_at_check_ = 0;  // KvStateMachine::bytes_written()
  /// The space that unanswered requests need. They share it, as they may outlive this object.
  const std::shared_ptr<std::atomic<std::uint64_t>> promised_ =
      std::make_shared<std::atomic<std::uint64_t>>(0);
  std::atomic<Clock::time_point> next_refusal_warning_;
  std::mutex check_mutex_;  // held during a check; guards the next member
  Clock::time_point next_warning_;
  std::mutex reports_mutex_;                           // guards the next member
  std::map<raft::NodeId, Clock::time_point> reports_;  // when the last one of each member arrived
  IdleFlag idle_;
  raft::BatchQueue<int> requested_checks_{1};
  std::jthread thread_;  // last, because it uses all other members
};

}  // namespace kv
