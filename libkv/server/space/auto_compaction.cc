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

milliseconds compaction_interval_of(const AutoCompactionOptions& options) {
  return options.mode == Mode::kRevision ? kRevisionModeInterval : std::min(options.period, kPeriodMax);
}

milliseconds sample_interval_of(const AutoCompactionOptions& options) {
  if (options.mode == Mode::kRevision) return kRevisionModeInterval;
  return std::max(milliseconds(1), compaction_interval_of(options) / kSamplesPerPeriod);
}

}  // namespace

AutoCompaction::AutoCompaction(const AutoCompactionOptions& options, Time now)
    : options_(options),
      sample_interval_(sample_interval_of(options)),
      compaction_interval_(compaction_interval_of(options)),
      next_sample_(now),
      next_compaction_(now + (options.mode == Mode::kPeriodic ? options.period : kRevisionModeInterval)) {}

std::optional<std::int64_t> AutoCompaction::due(const Observation& observation) {
  if (options_.mode == Mode::kOff) return std::nullopt;
  if (options_.mode == Mode::kPeriodic) sample(observation);
  if (proposed_ && observation.compacted >= proposed_->revision) {
    next_compaction_ = proposed_->at + compaction_interval_;
    proposed_.reset();
  }
  if (!observation.leads || observation.now < next_compaction_) return std::nullopt;
  const auto revision = target(observation);
  if (!revision || *revision <= observation.compacted)
    return std::nullopt;  // nothing to do, or already compacted
  proposed_ = Sample{observation.now, *revision};
  next_compaction_ = observation.now + sample_interval_;
  return revision;
}

void AutoCompaction::sample(const Observation& observation) {
  if (observation.now >= next_sample_) {
    samples_.push_back({observation.now, observation.revision});
    next_sample_ = observation.now + sample_interval_;
  }
  while (samples_.size() > 1 && samples_[1].at + options_.period <= observation.now) samples_.pop_front();
}

std::optional<std::int64_t> AutoCompaction::target(const Observation& observation) const {
  if (options_.mode == Mode::kRevision) {
    const std::int64_t revision = observation.revision - options_.revisions;
    return revision > 0 ? std::optional(revision) : std::nullopt;
  }
  if (samples_.empty() || samples_.front().at + options_.period > observation.now) return std::nullopt;
  return samples_.front().revision;
}

}  // namespace kv
