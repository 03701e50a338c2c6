#include "libraft/log/segment_worker.h"

#include <leveldb/env.h>

#include <utility>

namespace raft {

SegmentWorker::SegmentWorker(leveldb::Env& env, std::string log, std::vector<std::uint64_t> numbers,
                             bool has_thread)
    : env_(env), log_(std::move(log)), numbers_(std::move(numbers)) {
  if (has_thread) thread_.emplace(Worker::Options{.name = "log-segments"});
}

SegmentWorker::~SegmentWorker() {
  wait();
}

void SegmentWorker::prepare(std::uint64_t sequence) {
  if (std::exchange(requested_, true)) return;
  schedule([this, sequence]() -> Result<void> {
    ASSIGN_OR_RETURN(auto segment, Segment::create(env_, log_, numbers_.back() + 1));
    numbers_.push_back(segment->number());
    RETURN_IF_ERROR(write_segment_list(env_, log_, {.numbers = numbers_, .sequence = sequence}));
    const std::lock_guard lock(mutex_);
    next_ = std::move(segment);
    return {};
  });
}

Result<std::unique_ptr<Segment>> SegmentWorker::take() {
  const std::lock_guard lock(mutex_);
  if (failed_) return fail(*failed_);
  if (next_ != nullptr) requested_ = false;
  return std::move(next_);
}

void SegmentWorker::close(std::unique_ptr<Segment> full) {
  schedule([segment = std::move(full)]() mutable {
    segment.reset();
    return Result<void>();
  });
}

void SegmentWorker::remove(std::vector<std::uint64_t> numbers, std::uint64_t sequence) {
  schedule([this, removed = std::move(numbers), sequence]() -> Result<void> {
    for (const std::uint64_t number : removed) std::erase(numbers_, number);
    RETURN_IF_ERROR(write_segment_list(env_, log_, {.numbers = numbers_, .sequence = sequence}));
    for (const std::uint64_t number : removed) {
      if (number != kRootSegment) RETURN_IF_ERROR(destroy_segment(env_, log_, number));
    }
    return {};
  });
}

void SegmentWorker::wait() {
  std::unique_lock lock(mutex_);
  while (running_) running_changed_.wait(lock);
}

void SegmentWorker::schedule(Job job) {
  const std::lock_guard lock(mutex_);
  jobs_.push_back(std::move(job));
  if (std::exchange(running_, true)) return;
  if (thread_) return thread_->add({[this](auto&) { run_jobs(); }});
  env_.Schedule([](void* worker) { static_cast<SegmentWorker*>(worker)->run_jobs(); }, this);
}

/// A job must not write to a database with tables: it could wait for a compaction, which needs this thread.
void SegmentWorker::run_jobs() {
  std::unique_lock lock(mutex_);
  while (!jobs_.empty() && !failed_) {
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    Result<void> done = job();
    lock.lock();
    if (!done) failed_ = std::move(done.error());
  }
  running_ = false;
  running_changed_.notify_all();
}

}  // namespace raft
