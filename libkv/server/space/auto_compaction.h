// Decides when to compact the history automatically, with the two modes and the intervals of etcd
// (ETCD_API.md#automatic-compaction). Uses no clock: the caller passes the time.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>

#include "libkv/export.h"

namespace kv {

struct AutoCompactionOptions {
  enum class Mode : std::uint8_t { kOff, kPeriodic, kRevision };
  Mode mode = Mode::kOff;
  std::chrono::milliseconds period{0};  ///< kPeriodic: how much history is kept
  std::int64_t revisions = 0;           ///< kRevision: how many revisions are kept
};

/// Runs on every member, so that a new leader knows immediately which revisions are old enough. Only the
/// leader proposes compactions. Not thread-safe.
class KV_EXPORT AutoCompaction {
 public:
  using Time = std::chrono::steady_clock::time_point;

  /// The current state of this member.
  struct Observation {
    Time now;
    std::int64_t revision = 0;
    std::int64_t compacted = 0;
    bool leads = false;
    /// Returns a revision that is at least `age` old according to the stored times, or 0. This dates the
    /// revisions from before the first observation. May be empty; only called if a compaction may be due.
    std::function<std::int64_t(std::chrono::milliseconds age)> stored_revision = nullptr;
  };

  AutoCompaction(const AutoCompactionOptions& options, Time now);

  /// Returns the revision to compact to, if a compaction is due. Can be called at any interval. The same
  /// revision is returned again after a pause, until `compacted` has reached it.
  std::optional<std::int64_t> due(const Observation& observation);

 private:
  struct Sample {
    Time at;
    std::int64_t revision = 0;
  };

  void sample(const Observation& observation);
  [[nodiscard]] std::int64_t target(const Observation& observation) const;

  const AutoCompactionOptions options_;
  const std::chrono::milliseconds compaction_interval_;  ///< the interval between compactions
  const std::chrono::milliseconds sample_interval_;
  const std::chrono::milliseconds
      age_;                         ///< revisions are compacted when they have not been needed for so long
  std::deque<Sample> samples_;      ///< once possible, the first one is as old as `age_`
  std::optional<Sample> proposed_;  ///< the last returned revision, until it is compacted
  Time next_sample_;
  Time next_compaction_;
};

}  // namespace kv
