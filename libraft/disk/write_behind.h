// Delays the disk writes of a state machine until the log has their entries durably.
// libraft/README.md#applying-ahead-of-a-slow-disk explains when a member applies entries that its own log
// lacks, and why that is safe.
//
// If the effects of such an entry reached the files, a crash could leave a state that is newer than the log.
// So the state machine passes each write to add() (see StateMachine::write_behind), and another thread
// performs it once the log has the entry. Until then, the state machine must serve that data from memory. To
// save that step, it may make a write itself if must_wait() is false, and then call note_stored().
//
// Two invariants hold: no write begins before the log has its entry durably, and the writes are made one at a
// time, in their order. For example, the entries 7 to 9 are applied while the log ends at 6. When it reaches
// 8, the writes of 7 and 8 are made. After a crash, the member starts at 8 or before, and gets 9 again.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>

#include "libraft/base/result.h"
#include "libraft/core/types.h"
#include "libraft/export.h"

namespace raft {

/// Without a call of set_log(), no write ever waits. Thread: any, except where noted.
class RAFT_EXPORT WriteBehind {
 public:
  using Write = std::function<Result<void>()>;
  /// One step of housekeeping. Returns true if another one follows.
  using Chore = std::function<Result<bool>()>;

  /// The memory for waiting writes. It is exceeded by the entries that were being applied when it ran out.
  static constexpr std::uint64_t kBytesMax = 64U << 20U;

  /// The files have the entries up to `stored`.
  explicit WriteBehind(Index stored) : stored_(stored) {}

  // For the apply thread.

  /// Whether a write that follows from the entries up to `index` must be passed to add().
  [[nodiscard]] bool must_wait(Index index) const { return is_deferring() || index > logged_.load(); }
  /// Whether the apply thread should leave the disk alone, because it is slow or writes are waiting.
  [[nodiscard]] bool is_deferring() const { return is_disk_slow_.load() || !is_empty(); }
  /// `write` stores the effects of the entries up to `index`, which must not decrease from call to call. It
  /// keeps `bytes` of memory until it is made, and need not sync. Its error stops the member.
  void add(Index index, std::uint64_t bytes, Write write);
  /// The apply thread itself has stored the entries up to `index`. If writes are waiting, stored() reports
  /// this only after they are made.
  void note_stored(Index index);
  /// Runs `chore` after the writes that wait now. Its steps take turns with later writes.
  void add_chore(Chore chore);

  // Only for the driver.

  /// The log has the entries up to `logged` durably, and they are committed.
  void set_log(Index logged, bool is_disk_slow);
  [[nodiscard]] bool has_work() const;
  /// Waits until has_work(). Returns false if there is none, and close() was called. Thread: one.
  [[nodiscard]] bool await_work();
  /// Makes the writes whose entries the log has, and then one step of a chore. An error is final. Thread:
  /// one.
  [[nodiscard]] Result<void> work();
  /// Ends the work for a stop. Only the first megabytes of the waiting writes are still made, and no write or
  /// step of a chore begins later than `limit` from now.
  void close(std::chrono::milliseconds limit = std::chrono::seconds(2));

  /// The last entry whose effects are in the files. They need not be synced.
  [[nodiscard]] Index stored() const { return stored_.load(); }
  [[nodiscard]] Index logged() const { return logged_.load(); }
  /// Whether the next write waits for the log.
  [[nodiscard]] bool awaits_log() const;
  [[nodiscard]] bool is_empty() const { return done_.load() == added_.load(); }
  [[nodiscard]] bool is_full() const { return done_.load() + kBytesMax <= added_.load(); }
  /// The memory of the writes that wait for the log, and of all that wait.
  struct Backlog {
    std::uint64_t unlogged_bytes = 0;
    std::uint64_t bytes = 0;
  };
  [[nodiscard]] Backlog backlog() const;
  /// Returns a function that tells whether the writes that wait now have been made.
  [[nodiscard]] std::function<bool()> barrier() const {
    return [this, end = added_.load()] { return done_.load() >= end; };
  }

 private:
  struct Waiting {
    Index index;
    std::uint64_t end = 0;  // added_, with this one
    Write write;
  };

  // These two require mutex_.
  [[nodiscard]] bool is_due() const;
  [[nodiscard]] bool is_out_of_time() const;
  [[nodiscard]] Result<void> write_logged();

  std::atomic<Index> logged_ = Index(UINT64_MAX);
  std::atomic<bool> is_disk_slow_ = false;
  std::atomic<Index> stored_;
  // The bytes of all writes that were ever added, and of those that were made.
  std::atomic<std::uint64_t> added_ = 0;
  std::atomic<std::uint64_t> done_ = 0;

  mutable std::mutex mutex_;  // guards the following members; never held while the disk is used
  std::condition_variable has_work_;
  std::deque<Waiting> writes_;  // the first one stays while it is being made
  std::deque<Chore> chores_;    // whose turn has come
  std::optional<std::chrono::steady_clock::time_point> closes_at_;  // set by close()
};

}  // namespace raft
