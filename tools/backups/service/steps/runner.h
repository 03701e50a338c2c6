// The clocks of the backup service, and the tasks that it runs side by side.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <new>
#include <optional>
#include <utility>

namespace tools {

/// Thread: any.
class Runner {
 public:
  using Instant = std::chrono::steady_clock::time_point;
  using Duration = Instant::duration;

  /// Work that has been started. The destructor waits for its end.
  class Job {
   public:
    virtual ~Job() = default;
    /// Returns whether it has ended.
    virtual bool wait_until(Instant limit) = 0;
    virtual void wait() = 0;
  };

  virtual ~Runner() = default;

  virtual Instant now() = 0;
  /// In milliseconds since 1970. This clock may be wrong, and may jump.
  virtual std::uint64_t wall_time() = 0;
  virtual void sleep_until(Instant end) = 0;
  void sleep_for(Duration duration) { sleep_until(now() + duration); }
  [[nodiscard]] virtual std::unique_ptr<Job> start(std::function<void()> work) = 0;
};

/// At most one job at a time, and its result. Declare it after the fields that the job uses. Thread: one.
template <class Result>
class Background {
 public:
  explicit Background(Runner& runner) : runner_(runner) {}

  /// Waits for the previous job, and drops its result.
  void start(std::function<Result()> work) {
    job_.reset();
    job_ = runner_.start([this, run = std::move(work)] {
      try {
        result_.emplace(run());
      } catch (const std::bad_alloc&) {
        result_.reset();
      }
    });
  }
  /// From start() until take().
  [[nodiscard]] bool is_started() const { return job_ != nullptr; }
  [[nodiscard]] bool has_ended() const { return ends_by({}); }
  [[nodiscard]] bool ends_by(Runner::Instant limit) const { return job_ && job_->wait_until(limit); }
  /// Waits for the result.
  Result take() {
    std::exchange(job_, nullptr)->wait();
    if (!result_) throw std::bad_alloc();
    return std::move(*result_);
  }

 private:
  Runner& runner_;
  std::optional<Result> result_;
  std::unique_ptr<Runner::Job> job_;
};

}  // namespace tools
