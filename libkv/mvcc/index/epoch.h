// Publishes the newest state to readers on other threads (Published), and frees replaced nodes of the key
// index when no reader can reach them any more (epoch-based memory reclamation).
//
// Each epoch publishes a new version of the index. Nodes have no reference counts. Instead, every live epoch
// has a list of the nodes that were replaced after it and that only this epoch and older ones can reach. When
// an epoch ends, its list is freed or passed on to the next older epoch that can reach the nodes. A slow
// reader therefore keeps only one version of the tree in memory, however many epochs follow.
//
// This is the only file in this module with shared ownership, an atomic variable and a mutex, because readers
// on other threads use the published versions.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "libkv/mvcc/index/history.h"

namespace kv {

/// Signals that an epoch has no readers left. The last reader calls release(). All its reads happen before
/// released() returns true.
class EpochPin {
 public:
  EpochPin() : released_(std::make_shared<std::atomic<bool>>(false)) {}
  void release() const { released_->store(true, std::memory_order_release); }
  [[nodiscard]] bool released() const { return released_->load(std::memory_order_acquire); }

 private:
  std::shared_ptr<std::atomic<bool>> released_;  // shared by the writer's list and the readers of the epoch
};

/// The writer's list of live epochs. Thread: the writer's.
class EpochList {
 public:
  /// `pool` frees the nodes. It is not owned.
  explicit EpochList(NodePool& pool) : pool_(pool) {}
  EpochList(const EpochList&) = delete;
  EpochList& operator=(const EpochList&) = delete;
  /// Frees all nodes in the lists. No epoch may have readers.
  ~EpochList();

  /// Adds epoch `number`, which becomes the newest one. `retired` contains the nodes that it replaced.
  EpochPin open(Epoch number, std::int64_t compacted, std::vector<Retired> retired);

  /// Frees the nodes that no live epoch can reach any more.
  void sweep();

  /// Returns the lowest compacted revision with which a live epoch was published. Readers may need every
  /// record that this compaction kept. Requires a live epoch.
  [[nodiscard]] std::int64_t oldest_compacted() const;
  [[nodiscard]] std::size_t live() const { return live_.size(); }
  /// Returns the number of replaced nodes and chunks that are not freed yet.
  [[nodiscard]] std::size_t retired_count() const;

 private:
  struct LiveEpoch {
    Epoch number;
    std::int64_t compacted;
    EpochPin pin;
    std::vector<Retired> replaced;  // reachable from this epoch, but not from newer ones
  };

  /// Adds the items to the list of the epoch `live_[at - 1]` if it can reach them; frees them otherwise.
  void reassign_or_free(std::vector<Retired>& items, std::size_t at);

  NodePool& pool_;
  std::vector<LiveEpoch> live_;  // in ascending order
};

/// The newest version of a value, for readers on any thread.
template <class T>
class Published {
 public:
  void store(std::shared_ptr<const T> value) {
    // The old value is destroyed after the lock is released.
    {
      const std::lock_guard lock(mutex_);
      value_.swap(value);
    }
  }
  [[nodiscard]] std::shared_ptr<const T> load() const {
    const std::lock_guard lock(mutex_);
    return value_;
  }

 private:
  mutable std::mutex mutex_;        // guards value_; held only to copy or swap the pointer
  std::shared_ptr<const T> value_;  // shared with all readers that have loaded it
};

/// The same for a flag that is read with every request: reading it takes no lock.
using PublishedFlag = std::atomic<bool>;

}  // namespace kv
