#include "libkv/server/space/auto_compaction.h"

#include <algorithm>

namespace kv {
namespace {

using std::chrono::milliseconds;
using Mode = AutoCompactionOptions::Mode;

/// The intervals that etcd uses.
constexpr milliseconds kPeriodMax = std::chrono::hours(1);
constexpr milliseconds kRevisionModeInterval = std::chrono::minutes(5);
constexpr int kSamplesPerPeriod = 10;
/// A compaction that was not applied is proposed again after this time, or after a sample if that is sooner.
constexpr milliseconds kCompactionRetryMax = std::chrono::seconds(10);
/// A machine that has just booted gets up to this time to set its clock, before history is judged by it.
constexpr milliseconds kClockSettlingMax = std::chrono::minutes(1);

}  // namespace

AutoCompaction::AutoCompaction(const AutoCompactionOptions& options, Time now)
    : options_(options),
      compaction_interval_(options.mode == Mode::kRevision ? kRevisionModeInterval
                                                           : std::min(options.period, kPeriodMax)),
      sample_interval_(std::max(milliseconds(1), compaction_interval_ / kSamplesPerPeriod)),
      age_(options.mode == Mode::kRevision ? kRevisionModeInterval : options.period),
      next_sample_(now),
      next_compaction_(
          options.mode == Mode::kRevision ? now : now + std::min(sample_interval_, kClockSettlingMax)) {}

std::optional<std::int64_t> AutoCompaction::due(const Observation& observation) {
  if (options_.mode == Mode::kOff) return std::nullopt;
  sample(observation);
  if (proposed_ && observation.compacted >= proposed_->revision) {
    next_compaction_ = proposed_->at + compaction_interval_;
    proposed_.reset();
  }
  if (!observation.leads || observation.now < next_compaction_) return std::nullopt;
  const std::int64_t revision = target(observation);
  if (revision <= std::max<std::int64_t>(observation.compacted, 0)) return std::nullopt;
  proposed_ = Sample{observation.now, revision};
  next_compaction_ = observation.now + std::min(sample_interval_, kCompactionRetryMax);
  return revision;
}

void AutoCompaction::sample(const Observation& observation) {
  if (observation.now >= next_sample_) {
    samples_.push_back({observation.now, observation.revision});
    next_sample_ = observation.now + sample_interval_;
  }
  while (samples_.size() > 1 && samples_[1].at + age_ <= observation.now) samples_.pop_front();
}

/// Returns 0 if nothing is due.
std::int64_t AutoCompaction::target(const Observation& observation) const {
  std::int64_t old = samples_.front().at + age_ <= observation.now ? samples_.front().revision : 0;
  if (observation.stored_revision) old = std::max(old, observation.stored_revision(age_));
  if (options_.mode == Mode::kPeriodic) return old;
  const bool was_too_long = old - options_.revisions > std::max<std::int64_t>(observation.compacted, 0);
  return was_too_long ? observation.revision - options_.revisions : 0;
}

}  // namespace kv
