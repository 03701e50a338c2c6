// Runs the work that would delay the other connections of an I/O thread.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>

#include "libkv/rpc/loop/loop.h"
#include "libkv/rpc/server.h"
#include "libkv/rpc/server/client_memory.h"
#include "libkv/rpc/server/fair_queue.h"
#include "libraft/base/result.h"
#include "libraft/base/worker.h"

namespace kv::rpc {

struct SlowTask {
  /// For ServerCall::post_slow() and post_sliced().
  static SlowTask whole(Work work);
  static SlowTask sliced(Steps steps);

  Steps steps;
  std::size_t bytes = 0;  ///< the memory that the next step needs; 0 if it is counted elsewhere
  bool is_sliced = false;
  bool continues = false;  ///< a response of which some was sent, so it counts as a long task
  std::function<bool()> is_abandoned = nullptr;  ///< optional; must be thread-safe and not block
  Work done = nullptr;                           ///< optional; runs on the thread of the connection
};

/// Runs tasks in slices of kTimeSlice, on threads with a low priority. Tasks belong to a tier by the time
/// that they have run so far. The tiers share the threads equally, and so do the connections within each. So
/// a short task passes any number of long ones, but cannot starve them. A task waits before a step for which
/// there is no memory. The connections limit the number of tasks. Thread-safe.
class SlowTasks {
  struct Entry;
  using Queue = FairQueue<std::shared_ptr<Entry>>;  // shared because posted functions must be copyable
  static constexpr std::array kTierEnds{std::chrono::milliseconds(8), std::chrono::milliseconds(32),
                                        std::chrono::milliseconds(256)};
  static constexpr std::size_t kTiers = kTierEnds.size() + 1;

 public:
  /// What one connection uses. Shared with its calls and tasks, which may outlive it and the server.
  class Account {
   public:
    Account(std::shared_ptr<const ClientMemory> memory, std::shared_ptr<Inbox> inbox)
        : memory_(std::move(memory)), inbox_(std::move(inbox)) {}

    void set_response_bytes(std::size_t bytes) { response_bytes_.store(bytes, std::memory_order_relaxed); }
    /// See ServerCall::is_memory_short().
    [[nodiscard]] bool is_memory_short() const;

   private:
    friend SlowTasks;

    const std::shared_ptr<const ClientMemory> memory_;
    const std::shared_ptr<Inbox> inbox_;
    std::atomic<std::size_t> response_bytes_ = 0;
    // Guarded by SlowTasks::mutex_.
    std::array<Queue::Flow, kTiers> flows_;
    std::size_t granted_bytes_ = 0;
    std::set<std::uint64_t> open_;  // the numbers of its tasks
  };

  /// `memory` must outlive this object.
  SlowTasks(ClientMemory& memory, std::size_t threads);
  ~SlowTasks() { stop(); }

  /// Must succeed before the first task is added.
  raft::Result<void> start() { return threads_.start(); }
  void add(std::shared_ptr<Account> account, SlowTask task);
  /// Continues the waiting tasks for which there is memory now, and drops abandoned ones.
  void resume();
  /// Waits for the running steps, and drops all tasks. The I/O threads must have stopped.
  void stop();

 private:
  struct Entry {
    SlowTask task;
    std::shared_ptr<Account> account;
    std::uint64_t number = 0;
    std::size_t granted_bytes = 0;
    std::chrono::nanoseconds has_run{0};
  };
  static constexpr std::uint64_t kEntryNanoseconds = 100000;
  struct Tier {
    Queue ready{kEntryNanoseconds};
    FairQueue<std::size_t>::Flow flow;
  };

  void run_turn();
  void end(const std::shared_ptr<Entry>& entry);
  // These require the lock.
  [[nodiscard]] bool has_memory_for(const Entry& entry) const;
  void grant(Entry& entry, std::size_t bytes);
  void schedule(std::shared_ptr<Entry> entry);
  void enqueue(std::shared_ptr<Entry> entry);

  ClientMemory& memory_;
  std::mutex mutex_;  // guards the following members, except threads_
  std::array<Tier, kTiers> tiers_;
  FairQueue<std::size_t> turns_{kEntryNanoseconds};          // the tier of each ready task
  std::map<std::uint64_t, std::shared_ptr<Entry>> waiting_;  // for memory, by their numbers
  std::set<std::uint64_t> open_;                             // the numbers of all tasks
  std::uint64_t last_number_ = 0;
  raft::Worker threads_;  // gets a task for each turn
};

}  // namespace kv::rpc
