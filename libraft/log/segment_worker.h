// Creates, closes and removes the segments of a log in the background. Each of these needs several
// syncs, for which appends must not wait.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "libraft/base/result.h"
#include "libraft/base/worker.h"
#include "libraft/log/segment.h"

namespace raft {

/// Keeps the list of segments up to date: a segment is added before it is used, and taken out before it is
/// removed. `sequence` is always that of the newest durable state record. After an error, nothing more is
/// changed. Thread: one.
class SegmentWorker {
 public:
  /// `numbers` are the segments that the log in the directory `log` has. `env` is not owned.
  /// `has_thread`: see LogOptions::has_segment_thread.
  SegmentWorker(leveldb::Env& env, std::string log, std::vector<std::uint64_t> numbers, bool has_thread);
  /// Waits until all work is done.
  ~SegmentWorker();
  SegmentWorker(const SegmentWorker&) = delete;
  SegmentWorker& operator=(const SegmentWorker&) = delete;

  /// Must succeed before any work is requested.
  Result<void> start() { return thread_ ? thread_->start() : Result<void>(); }
  /// Requests the next segment, unless this was done already.
  void prepare(std::uint64_t sequence);
  /// Returns the next segment; null if it is not ready. Fails if any work has failed.
  [[nodiscard]] Result<std::unique_ptr<Segment>> take();
  void close(std::unique_ptr<Segment> full);
  /// Removes closed segments. The root database is only taken out of the list.
  void remove(std::vector<std::uint64_t> numbers, std::uint64_t sequence);
  /// Waits until all work is done.
  void wait();

 private:
  using Job = std::move_only_function<Result<void>()>;

  void schedule(Job job);
  void run_jobs();

  leveldb::Env& env_;
  const std::string log_;
  std::vector<std::uint64_t> numbers_;  // only used by jobs
  bool requested_ = false;              // only used by the caller

  std::mutex mutex_;  // guards the following members
  std::condition_variable running_changed_;
  std::deque<Job> jobs_;  // at most three for each segment
  bool running_ = false;
  std::unique_ptr<Segment> next_;
  std::optional<Error> failed_;

  std::optional<Worker> thread_;  // last, because it uses all other members
};

}  // namespace raft
